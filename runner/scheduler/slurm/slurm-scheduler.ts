import { FILES } from '../../launch/host/protocol.ts';
import type { SlurmRecord } from '../../launch/launch-record.ts';
import type { Shell } from '../../launch/shell.ts';
import { quoted } from '../../launch/shell-words.ts';
import { removeFolder, runScript } from '../run-script.ts';
import type { JobState, Scheduler } from '../scheduler.ts';
import { launchFolderName, launchFolderOf } from '../task/task-job.ts';
import { LOG_FILE } from './batch-script.ts';
import { slurm, slurmShell } from './slurm-command.ts';

/** The states after which a job does not run again. See squeue(1). */
const FINAL_STATES = /^(BOOT_FAIL|CANCELLED|COMPLETED|DEADLINE|FAILED|NODE_FAIL|OUT_OF_MEMORY|PREEMPTED|TIMEOUT)$/;
const RUNNING_STATES = /^(RUNNING|COMPLETING|SIGNALING|STAGE_OUT)$/;
const CHECK_CONTROLLER = "check that Slurm's controller responds, for example with squeue";

interface ListedJob {
  readonly id: string;
  readonly state: string;
  readonly reason: string;
  readonly folder: string;
}

/** Finds a launch's job by its working folder, so that the user may submit and name it. It needs no accounting. */
export class SlurmScheduler implements Scheduler {
  readonly #record: SlurmRecord;
  readonly #shell: Shell;

  constructor(record: SlurmRecord) {
    this.#record = record;
    this.#shell = slurmShell(record);
  }

  get folderLocation(): string {
    const { folder, login } = this.#record;
    return login === null ? folder : `${folder} on ${login.host}`;
  }

  async state(): Promise<JobState> {
    const shell = this.#shell;
    const job = await this.#find();
    if (job === undefined) return { phase: 'absent', reason: null, shell: null };
    const { id, state, reason } = job;
    if (RUNNING_STATES.test(state)) return { phase: 'running', reason: null, shell };
    if (!FINAL_STATES.test(state)) return { phase: 'queued', reason: reason === 'None' ? null : reason, shell };
    return { phase: 'ended', reason: `job ${id} is ${state}${await this.#describeLog(state)}`, shell: null };
  }

  async isFolderInUse(): Promise<boolean> {
    const name = `/${this.#record.folder.split('/').at(-1)}/`;
    return (await this.#list()).some(({ folder, state }) => folder.includes(name) && !FINAL_STATES.test(state));
  }

  async openShell(): Promise<Shell> {
    return this.#shell;
  }

  async closeShell(): Promise<void> {}

  async cancel(): Promise<void> {
    const job = await this.#find();
    if (job !== undefined && !FINAL_STATES.test(job.state))
      await slurm(this.#shell, `scancel ${job.id}`, CHECK_CONTROLLER);
  }

  async release(): Promise<void> {
    // `sbatch` may have timed out after it had submitted the job.
    await this.cancel();
    const secrets = [FILES.key, FILES.variables].map((name) => quoted(`${launchFolderOf(this.#record)}/${name}`));
    await this.#shell.run(`rm -f ${secrets.join(' ')};`);
  }

  removeFolder(): Promise<void> {
    return removeFolder(this.#shell, this.#record.folder);
  }

  async #find(): Promise<ListedJob | undefined> {
    return (await this.#list()).findLast(({ folder }) => folder.endsWith(`/${launchFolderName(this.#record.id)}`));
  }

  async #list(): Promise<ListedJob[]> {
    const script = `jobs=$(squeue --me --all --states=all --noheader --sort=i --format='%A|%T|%r|%Z') &&
      { printf '%s\\n' "$jobs" | grep /murmuration- || true; }`;
    return (await slurm(this.#shell, script, CHECK_CONTROLLER)).flatMap((line) => {
      const [, id, state = '', reason = '', folder = ''] = /^(\d+)\|(\w+)\|([^|]*)\|(.*)$/.exec(line) ?? [];
      return id === undefined ? [] : { id, state, reason, folder };
    });
  }

  /** A job that has failed before any task could write a journal has only its output file. */
  async #describeLog(state: string): Promise<string> {
    if (state !== 'FAILED') return '';
    const script = `cd ${quoted(launchFolderOf(this.#record))} && [ ! -e 0.journal ] || exit 2; head -n 3 ${LOG_FILE}`;
    const { status, lines } = await runScript(this.#shell, script);
    if (status === 0) return ` (${lines.join('; ')})`;
    if (status === 2) return '';
    return `, and has written no output; if the nodes do not see ${this.#record.folder}, pass a shared folder as --scratch`;
  }
}
