import type { Command } from 'commander';

const RESULTS = { 'Results:': ['--out', '--json'] };

/** The headings in the help of the commands that have many flags. A flag that is not listed stays under "Options". */
const FLAG_GROUPS: Readonly<Record<string, Readonly<Record<string, readonly string[]>>>> = {
  compare: {
    'What to compare:': ['--strategies', '--peers', '--links', '--steps', '--set'],
    'Search:': ['--seed', '--seeds', '--lengths', '--max-minutes', '--tune', '--no-tune', '--trials'],
    'Your own script:': ['--target', '--baseline', '--rival', '--latency', '--timeout'],
    'Execution:': ['--mode', '--coding', '--backend', '--jobs', '--fresh'],
    ...RESULTS,
  },
  exec: {
    'Swarm:': ['--peers', '--target', '--budget', '--seed'],
    'Simulation:': ['--mode', '--uplink', '--step', '--latency', '--coding', '--timeout'],
    ...RESULTS,
  },
  launch: {
    'Run:': ['--on', '--peers', '--copy', '--env', '--detach'],
    'ssh:': ['--hosts', '--ssh', '--state'],
    'Slurm and Kubernetes:': ['--cpus', '--memory', '--gpus', '--scratch', '--dry-run'],
    'Slurm:': ['--sbatch', '--login'],
    'Kubernetes:': ['--context', '--namespace', '--image', '--volume', '--patch'],
    'Network:': ['--key', '--relay', '--port'],
    'Recovery:': ['--resume', '--max-restarts', '--max-requeues', '--timeout'],
    'Built-in trainer:': ['--set', '--backend', '--data', '--murmur'],
    'Your own script:': ['--target', '--workdir', '--allow-different-code'],
    ...RESULTS,
  },
  peer: {
    'Run:': ['--run', '--shard', '--data', '--scenario'],
    'Network:': ['--listen', '--port', '--announce', '--join', '--relay', '--key', '--allow'],
    'Compute:': ['--backend', '--threads', '--local-rank', '--local-size'],
    'Recovery:': ['--state', '--checkpoint-seconds', '--log-bytes'],
    'Results:': ['--models', '--metrics', '--json'],
  },
};

/** Puts the flags in a command's help under headings, in the order of `FLAG_GROUPS`. */
export function withFlagGroups(command: Command): Command {
  const groups = Object.entries(FLAG_GROUPS[command.name()] ?? {});
  for (const option of command.options) {
    const [heading] = groups.find(([, flags]) => flags.includes(option.long!)) ?? [];
    if (heading !== undefined) option.helpGroup(heading);
  }
  const order = groups.flatMap(([, flags]) => flags);
  (command.options as Command['options'][number][]).sort((a, b) => order.indexOf(a.long!) - order.indexOf(b.long!));
  return command;
}
