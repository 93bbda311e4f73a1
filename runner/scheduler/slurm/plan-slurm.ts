import { posix, resolve } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { FILES } from '../../launch/host/protocol.ts';
import { hostFolderName, type SlurmRecord } from '../../launch/launch-record.ts';
import { RUNS_FOLDER } from '../../launch/remote-folder.ts';
import { quoted, remotePath } from '../../launch/shell-words.ts';
import type { JobRequest, Submission } from '../scheduler.ts';
import { launchFolderName } from '../task/task-job.ts';
import { batchOptions, batchScript } from './batch-script.ts';
import { slurm, slurmShell } from './slurm-command.ts';

/** The subfolder of `--out` for the jobs' own folders. */
const JOBS_FOLDER = 'jobs';
const CHANGE_OPTIONS = 'change --sbatch, --peers, --cpus, --memory or --gpus; sinfo lists the partitions';

export interface SlurmOptions extends Pick<SlurmRecord, 'login'> {
  /** The words of each `--sbatch`. */
  readonly options: readonly (readonly string[])[];
  readonly out: string;
}

/** Asks Slurm whether it would accept the job. Throws CONFIG_INVALID or PEER_FAILED. */
export async function planSlurm({ login, options: own, out }: SlurmOptions, request: JobRequest): Promise<Submission> {
  const { id, timeoutSeconds, isDryRun } = request.record;
  const { scratch, resumed, secrets } = request;
  if (resumed !== null && (resumed.on !== 'slurm' || resumed.login?.host !== login?.host))
    throw configError('--resume', 'that run is on another cluster', 'repeat the command that it has printed');
  const shell = slurmShell({ login, timeoutSeconds });
  const remoteParent = scratch === null ? RUNS_FOLDER : remotePath(scratch);
  const parent = login === null ? quoted(resolve(scratch ?? posix.join(out, JOBS_FOLDER))) : remoteParent;
  const [parentPath = '', path = '', settings = ''] = await slurm(
    shell,
    `printf '%s\\n' ${parent} "$PATH" "$SLURM_CONF"`,
    '',
  );
  const folder = resumed?.folder ?? posix.join(parentPath, hostFolderName(id, 0));
  const launchFolder = `${folder}/${launchFolderName(id)}`;
  const options = batchOptions(request, launchFolder, own);
  const script = batchScript(options, launchFolder, { PATH: path, ...(settings && { SLURM_CONF: settings }) });
  // On the command line, the options also override a site's SBATCH_* variables.
  const sbatch = `sbatch ${options.flat().map(quoted).join(' ')}`;
  if (!isDryRun) await slurm(shell, `${sbatch} --test-only --wrap=true`, CHANGE_OPTIONS);
  const files = new Map([...secrets, [FILES.batchScript, Buffer.from(script)]]);
  const scriptPath = quoted(`${launchFolder}/${FILES.batchScript}`);
  return {
    record: { ...request.record, on: 'slurm', login, folder },
    host: login?.host ?? 'the cluster',
    nodeHint: 'put it on the PATH there, or link it as ~/.local/bin/node',
    secretsFolder: launchFolder,
    files: new Map([...files].map(([name, content]) => [`${launchFolderName(id)}/${name}`, content])),
    uploadsInDryRun: true,
    async createStorage() {},
    async submit() {
      const lines = await slurm(shell, `${sbatch} --parsable ${scriptPath}`, CHANGE_OPTIONS);
      return `job ${lines.at(-1)!.split(';')[0]}`;
    },
    describe: async () => ({
      text: script,
      steps: [`sbatch ${scriptPath}${login === null ? '' : ` (on ${login.host})`}`],
    }),
  };
}
