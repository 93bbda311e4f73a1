/** Takes a launch from its checks to the scheduler's queue. See README.md. */

import { readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { machine, type } from 'node:os';
import { formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { OLDEST_NODE } from '../../src/version.ts';
import { findNode } from '../launch/find-node.ts';
import { entrySchema, FILES, type Program } from '../launch/host/protocol.ts';
import {
  commonRecord,
  createLaunchFolder,
  type LaunchFolderInit,
  markStarted,
  recordLaunch,
} from '../launch/launch-folder.ts';
import { randomLaunchId, withLaunchLock } from '../launch/launch-record.ts';
import { type Files, RemoteFolder, showingProgress, upload } from '../launch/remote-folder.ts';
import type { Shell } from '../launch/shell.ts';
import { quoted } from '../launch/shell-words.ts';
import { jsonOf, packageArchive, pythonPackageArchive } from '../launch/uploads.ts';
import { jsonIn } from '../results/logs/read-log.ts';
import { JobLaunch } from './job-launch.ts';
import { runScript } from './run-script.ts';
import type { JobRequest, Submission } from './scheduler.ts';
import { launchFolderName, launchFolderOf, TASK_EXIT, type TaskJob } from './task/task-job.ts';

/** What the task's script prints before the platform if it finds no Node. */
const NO_NODE = `murmur: found no Node.js ${OLDEST_NODE} or later on `;

export interface JobInit
  extends LaunchFolderInit,
    Pick<JobRequest, 'resources' | 'scratch'>,
    Pick<TaskJob, 'port' | 'relays' | 'maxRestarts' | 'maxRequeues'> {
  readonly resumed: JobLaunch | null;
  readonly peers: number;
  readonly isDryRun: boolean;
  readonly key: Uint8Array;
  readonly variables: Readonly<Record<string, string>>;
  /** The archive of the working folder, if the tasks get one. */
  readonly copy: Uint8Array | null;
  /** Checks the job with its scheduler. Throws CONFIG_INVALID. */
  readonly plan: (request: JobRequest) => Promise<Submission>;
}

export interface SubmittedJob {
  readonly run: JobLaunch;
  /** The scheduler's name for the job, or what a dry run would submit. Both are null if the launch has failed or been stopped. */
  readonly name: string | null;
  readonly dryRun: Awaited<ReturnType<Submission['describe']>> | null;
}

/** Throws CONFIG_INVALID until the run has a local folder. From then on, the run has a failure instead. */
export async function submitJob(
  init: JobInit,
  notify: (line: string) => void,
  signal: AbortSignal,
): Promise<SubmittedJob> {
  const { workload, resources, scratch, maxRestarts, resumed, peers, isDryRun } = init;
  if (resumed !== null) await prepareResume(resumed, peers);
  const submission = await init.plan({
    record: { ...commonRecord(randomLaunchId(), init), peers, isDryRun },
    name: workload.name,
    resources,
    scratch,
    maxRestarts,
    secrets: new Map([
      [FILES.key, Buffer.from(formatSharedKey(init.key))],
      [FILES.variables, jsonOf(init.variables)],
    ]),
    resumed: resumed?.record ?? null,
  });
  const inputs = inputsOf(init, submission);
  const run = await recordLaunch(await createLaunchFolder(init), init, submission.record, JobLaunch);
  run.notify = run.onWait = notify;
  try {
    if (!isDryRun || submission.uploadsInDryRun)
      await stage(run, submission, { inputs, variables: jsonOf(init.variables) }, signal);
    signal.throwIfAborted();
    if (isDryRun) return { run, name: null, dryRun: await submission.describe(run.folder, inputs) };
    // Its pod would count against a quota.
    await run.scheduler.closeShell();
    const name = await submission.submit();
    run.mark('submitted');
    return { run, name, dryRun: null };
  } catch (error) {
    if (signal.aborted) run.stop();
    run.abandon(signal.aborted ? null : (error as Error));
    return { run, name: null, dryRun: null };
  } finally {
    await markStarted(run);
  }
}

/** Checks that a launch can be continued, and fetches what the new one would overwrite. Throws CONFIG_INVALID. */
async function prepareResume(earlier: JobLaunch, peers: number): Promise<void> {
  if (peers !== earlier.peers.length)
    throw configError('--peers', `that run has ${earlier.peers.length} peers, not ${peers}`, 'keep their number');
  if (await earlier.scheduler.isFolderInUse())
    throw configError('--resume', 'that run is still going on', 'use murmur attach, or murmur stop it first');
  await using _ = earlier;
  // Its end is no news, and what cannot be fetched now stays in the folder.
  earlier.notify = () => {};
  await earlier.refresh();
  await withLaunchLock(earlier.folder, () => earlier.collect());
  const shell = await earlier.scheduler.openShell(earlier.onWait);
  if (shell !== null && (await runScript(shell, `test -d ${quoted(earlier.record.folder)}`)).status === 0) return;
  const problem = 'the cluster no longer has the folder of that run, which has finished or been deleted';
  throw configError('--resume', problem, 'remove this option to start anew');
}

/** Returns the files of the run's folder. A task that waits for them looks for the last one. */
function inputsOf(init: JobInit, { record, host, secretsFolder, files }: Submission): Files {
  const { workload, copy, port, relays, maxRestarts, maxRequeues } = init;
  const { program } = workload;
  const shards = Array.from({ length: record.peers }, (_, shard) => shard);
  const job: TaskJob = {
    on: record.on,
    host,
    journal: launchFolderName(record.id),
    program,
    inputs: workload.inputsOf(shards),
    invocations: shards.map((shard) =>
      workload.invocationOf({ shard, state: `${record.folder}/${FILES.state}/${shard}`, isResumed: record.isResumed }),
    ),
    secrets: secretsFolder,
    copies: copy !== null,
    port,
    relays,
    maxRestarts,
    maxRequeues,
  };
  const inputs = new Map([...workload.files, ...files]);
  if (copy !== null) inputs.set(FILES.copy, copy);
  if (program.kind === 'script') inputs.set(FILES.package, pythonPackageArchive());
  else if (program.murmur === null) inputs.set(FILES.package, packageArchive());
  inputs.set(FILES.task, readFileSync(new URL(FILES.task, import.meta.url)));
  inputs.set(FILES.job, jsonOf(job));
  return inputs.set(`${job.journal}/${FILES.taskScript}`, Buffer.from(taskScript(program)));
}

/** Returns the script that runs the task with the Node of the host, in the run's folder. */
function taskScript(program: Program): string {
  return `cd "$(dirname "$0")/.." || exit ${TASK_EXIT.aborted}
    ${findNode(program)}
    [ -n "$node" ] || { echo "${NO_NODE}$(uname -sm)"; exit ${TASK_EXIT.aborted}; }
    cd "$folder" && exec "$node" ${FILES.task} "$1"
`;
}

/** Uploads the inputs, and checks them where the tasks will run. Throws CONFIG_INVALID or PEER_FAILED. */
async function stage(
  run: JobLaunch,
  submission: Submission,
  { inputs, variables }: { readonly inputs: Files; readonly variables: Uint8Array },
  signal: AbortSignal,
): Promise<void> {
  const { folder, id } = run.record;
  const bytes = [...inputs.values()].reduce((sum, { length }) => sum + length, 0);
  run.notify(`preparing the run's folder on the cluster (${formatBytes(bytes)})`);
  await submission.createStorage();
  const shell = await run.scheduler.openShell(run.notify, signal);
  if (shell === null) throw new Error('the volume of the run has been deleted');
  const enter = `folder=${quoted(folder)}; mkdir -p "$folder/${launchFolderName(id)}" && cd "$folder" || exit;`;
  run.mark('uploaded');
  await upload(shell, enter, inputs, showingProgress(shell, run.notify));
  signal.throwIfAborted();
  let platform = await check(run, shell, variables);
  if (platform === `${type()} ${machine()}`) {
    run.notify(`found no Node.js ${OLDEST_NODE} or later on ${submission.host}; sending this machine's`);
    const node = new Map([[FILES.node, await readFile(process.execPath)]]);
    await new RemoteFolder(shell, folder).upload(node, showingProgress(shell, run.notify));
    platform = await check(run, shell, variables);
  }
  if (platform !== null)
    throw configError('--on', `${submission.host} has no Node.js ${OLDEST_NODE} or later`, submission.nodeHint);
}

/** Returns the platform of a host that has no Node, and otherwise null. Throws CONFIG_INVALID. */
async function check(run: JobLaunch, shell: Shell, variables: Uint8Array): Promise<string | null> {
  const script = `${launchFolderOf(run.record)}/${FILES.taskScript}`;
  const { status, lines } = await runScript(shell, `/bin/sh ${quoted(script)} check`, variables);
  const platform = lines.find((line) => line.startsWith(NO_NODE))?.slice(NO_NODE.length);
  if (platform !== undefined) return platform;
  for (const entry of lines.map((line) => entrySchema.safeParse(jsonIn(line)).data)) {
    if (entry?.type === 'notice') run.notify(entry.text);
    if (entry?.type !== 'failure') continue;
    throw entry.field === null ? new Error(entry.problem) : configError(entry.field, entry.problem, entry.hint);
  }
  if (status === 0) return null;
  throw shell.failure({ status, message: lines.findLast((line) => /Error/.test(line)) ?? lines.at(-1) ?? '' });
}
