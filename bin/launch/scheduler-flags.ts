import { posix } from 'node:path';
import { type Command, Option } from 'commander';
import { split } from 'shlex';
import type { Mount } from '../../runner/scheduler/kubernetes/objects.ts';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import { collect, parseCpus, parseGpus, parseMemory, parseRequeues } from '../flags.ts';

const ENGINES = ['ssh', 'slurm', 'kubernetes'] as const;
type Engine = (typeof ENGINES)[number];

const DEFAULT_REQUEUES = 20;
/** The built-in trainer needs only Node, because the launcher sends the rest. */
export const DEFAULT_IMAGE = 'docker.io/library/node:26-slim';

/** The flags that only some engines have. */
const ENGINES_OF_FLAGS: Readonly<Record<string, readonly Engine[]>> = {
  ...Object.fromEntries(['hosts', 'state', 'allow-different-code'].map((flag) => [flag, ['ssh']])),
  ...Object.fromEntries(['ssh', 'workdir'].map((flag) => [flag, ['ssh', 'slurm']])),
  ...Object.fromEntries(['sbatch', 'login'].map((flag) => [flag, ['slurm']])),
  ...Object.fromEntries(['context', 'namespace', 'image', 'volume', 'patch'].map((flag) => [flag, ['kubernetes']])),
  ...Object.fromEntries(
    ['cpus', 'memory', 'gpus', 'scratch', 'max-requeues', 'dry-run'].map((flag) => [flag, ['slurm', 'kubernetes']]),
  ),
};

export interface SchedulerFlags {
  on: Engine;
  cpus?: number;
  /** In MiB. */
  memory?: number;
  gpus?: number;
  scratch?: string;
  maxRequeues: number;
  dryRun?: boolean;
  sbatch?: string[][];
  login?: string;
  context?: string;
  namespace?: string;
  image?: string;
  volume?: Mount[];
  patch?: string[];
}

export function takesSchedulerFlags(command: Command): Command {
  return command
    .addOption(new Option('--on <engine>', 'what starts the peers').choices(ENGINES).default('ssh'))
    .option('--cpus <n>', "whole CPU cores per peer (default: Slurm's, or 2 on Kubernetes)", parseCpus)
    .option('--memory <size>', "memory per peer, such as 16G (default: Slurm's, or 4G on Kubernetes)", parseMemory)
    .option('--gpus <n>', 'GPUs per peer', parseGpus)
    .option(
      '--scratch <folder>',
      "folder that all peers share, for the run's code, logs and checkpoints (default: in --out on Slurm, in the home folder with --login, and a new volume on Kubernetes)",
    )
    .option(
      '--max-requeues <n>',
      'how often a peer is started again after a time limit or preemption',
      parseRequeues,
      DEFAULT_REQUEUES,
    )
    .option('--dry-run', 'prepare the run, and print the job instead of submitting it')
    .option(
      '--sbatch <options>',
      "options for sbatch, such as '--partition gpu --time 4:00:00' (repeatable)",
      collectWords,
    )
    .option('--login <host>', "run Slurm's commands on this [user@]host over ssh", parseName('--login'))
    .option('--context <name>', "kubectl's context (default: the current one)")
    .option('--namespace <name>', "namespace of the Job (default: the context's)", parseName('--namespace'))
    .option('--image <name>', `container image; a script needs one with its framework (default: ${DEFAULT_IMAGE})`)
    .option(
      '--volume <claim:path>',
      'mount a volume claim, read-only unless it holds --scratch (repeatable)',
      collectMount,
    )
    .option('--patch <yaml>', 'strategic merge patch of the Job, in YAML or JSON (repeatable)', collect)
    .hook('preAction', refuseOtherEngines);
}

/** Throws CONFIG_INVALID if the user has passed a flag of another engine, or has named no place to run. */
function refuseOtherEngines(command: Command): void {
  const { on, hosts } = command.opts<SchedulerFlags & { hosts?: string }>();
  for (const option of command.options) {
    const engines = ENGINES_OF_FLAGS[option.name()];
    if (engines === undefined || engines.includes(on) || command.getOptionValueSource(option.attributeName()) !== 'cli')
      continue;
    const problem = `applies only to ${engines.map((engine) => `--on ${engine}`).join(' and ')}`;
    throw configError(option.long!, problem, 'remove this option, or change --on');
  }
  if (on === 'ssh' && hosts === undefined)
    throw configError('--hosts', 'is missing', 'name a file of ssh hosts, or pass --on slurm or --on kubernetes');
}

function collectWords(text: string, before: readonly string[][] = []): string[][] {
  const hint = "write them as in a shell, such as --sbatch '--partition gpu --time 4:00:00'";
  const words = tryOrNull(() => split(text));
  if (words === null) throw configError('--sbatch', 'a quote is not closed', hint);
  if (words[0]?.startsWith('-') && !words.some((word) => word.includes('\n'))) return [...before, words];
  throw configError('--sbatch', `expected options on one line, got ${JSON.stringify(text)}`, hint);
}

function collectMount(text: string, before: readonly Mount[] = []): Mount[] {
  const [, claim, path] = /^([a-z\d][a-z\d.-]*):(\/.+)$/.exec(text) ?? [];
  if (claim === undefined || path === undefined)
    throw configError(
      '--volume',
      `expected CLAIM:PATH, got ${JSON.stringify(text)}`,
      'for example, use --volume datasets:/data',
    );
  return [...before, { claim, path: posix.resolve(path) }];
}

function parseName(flag: string): (text: string) => string {
  return (text) => {
    if (/^[^-\s]\S*$/.test(text)) return text;
    throw configError(flag, `expected a name, got ${JSON.stringify(text)}`, 'correct it');
  };
}
