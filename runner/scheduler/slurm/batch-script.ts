import { quote } from 'shlex';
import { configError } from '../../../src/support/errors.ts';
import { FILES } from '../../launch/host/protocol.ts';
import { safeName } from '../../local/run-folder.ts';
import type { JobRequest } from '../scheduler.ts';
import { TASK_EXIT } from '../task/task-job.ts';

/** Slurm's output file, in the launch's folder. */
export const LOG_FILE = 'slurm.log';
/** How long before the time limit the peers are stopped. Slurm may signal them up to a minute earlier. */
const WARNING_SECONDS = 60;

/** The options that a launch cannot take, each with its short form and what to do instead. */
const REFUSED_OPTIONS: readonly (readonly [long: string, short: string | null, hint: string])[] = [
  ['array', 'a', 'launch once for each trial, which then has its own key and folder'],
  ['ntasks', 'n', 'pass --peers'],
  ['chdir', 'D', 'pass --scratch'],
  ['clusters', 'M', 'set SLURM_CLUSTERS for all commands, or name a login node of that cluster with --login'],
  ['wait', 'W', 'remove it; the launcher follows the job'],
  ['wrap', null, 'write the command after --'],
  ['no-requeue', null, 'pass --max-requeues 0'],
];

/**
 * Returns the options of `sbatch`, as the words of each `#SBATCH` line. The user's come last, and so override ours. Throws
 * CONFIG_INVALID.
 */
export function batchOptions(
  { name, record, resources }: JobRequest,
  launchFolder: string,
  own: readonly (readonly string[])[],
): (readonly string[])[] {
  for (const word of own.flat()) {
    const refused = REFUSED_OPTIONS.find(
      ([long, short]) => word.split('=')[0] === `--${long}` || (short !== null && word.startsWith(`-${short}`)),
    );
    if (refused !== undefined) throw configError('--sbatch', `a launch cannot take --${refused[0]}`, refused[2]);
  }
  const { cpus, memoryMiB, gpus } = resources;
  const ours = [
    `--job-name=${safeName(name)}`,
    `--ntasks=${record.peers}`,
    ...(cpus === undefined ? [] : [`--cpus-per-task=${cpus}`]),
    ...(memoryMiB === undefined ? [] : [`--mem-per-cpu=${Math.ceil(memoryMiB / (cpus ?? 1))}M`]),
    ...(gpus === undefined ? [] : [`--gpus-per-task=${gpus}`]),
    `--chdir=${launchFolder}`,
    `--output=${LOG_FILE}`,
    '--open-mode=append',
    '--export=ALL',
    '--requeue',
    // Slurm signals every process of a task. Unlike USR1, this signal ends none of them, so the task can stop its peer in order.
    `--signal=URG@${WARNING_SECONDS}`,
  ];
  return [...ours.map((option) => [option]), ...own];
}

/** @param variables What Slurm's commands need if the site exports no variables to a job. */
export function batchScript(
  options: readonly (readonly string[])[],
  launchFolder: string,
  variables: Readonly<Record<string, string>>,
): string {
  return `#!/bin/sh
${options.map((words) => `#SBATCH ${words.map(directiveWord).join(' ')}`).join('\n')}

${Object.entries(variables)
  .map(([name, value]) => `export ${name}=${quote(value)}`)
  .join('\n')}
task=${quote(`${launchFolder}/${FILES.taskScript}`)}

# Slurm signals this script too. It has to outlive the tasks, to decide whether the run goes on.
trap : TERM USR1 USR2
srun --export=ALL --label --kill-on-bad-exit=0 --wait=0 \\
  \${SLURM_CPUS_PER_TASK:+--cpus-per-task=$SLURM_CPUS_PER_TASK} /bin/sh "$task" run
/bin/sh "$task" conclude
status=$?
[ $status = ${TASK_EXIT.interrupted} ] || exit $status

# A job that has been canceled stays so, and Slurm itself requeues one that it has preempted.
case $(squeue --noheader --states=all --jobs="$SLURM_JOB_ID" --format='%T %r') in
  RUNNING* | *TimeLimit) scontrol requeue "$SLURM_JOB_ID" ;;
  *) exit $status ;;
esac
`;
}

/** Slurm reads quotes and backslashes in a directive, but expands nothing. */
function directiveWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `"${word.replaceAll(/["\\]/g, '\\$&')}"`;
}
