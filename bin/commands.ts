import { type CommandGroups, OTHERS } from './program.ts';
import { runCommands } from './run-commands.ts';

/** All commands, grouped as in `murmur --help`. Each is imported on demand to keep startup fast. */
export const commands: CommandGroups = {
  'Main commands:': {
    run: async () => (await import('./run.ts')).runCommand,
    compare: async () => (await import('./compare.ts')).compareCommand,
    launch: async () => (await import('./launch.ts')).launchCommand,
    exec: async () => (await import('./exec.ts')).execCommand,
  },
  'Scenarios and data:': {
    list: async () => (await import('./list.ts')).listCommand,
    data: async () => (await import('./data.ts')).dataCommand,
  },
  'More comparisons:': {
    tune: async () => (await import('./tune.ts')).tuneCommand,
    'compare-compression': async () => (await import('./compare-compression.ts')).compareCompressionCommand,
    estimate: async () => (await import('./estimate.ts')).estimateCommand,
  },
  ...runCommands,
  'Peers that you start yourself:': {
    plan: async () => (await import('./plan.ts')).planCommand,
    key: async () => (await import('./key.ts')).keyCommand,
    peer: async () => (await import('./peer.ts')).peerCommand,
    invite: async () => (await import('./invite.ts')).inviteCommand,
    join: async () => (await import('./join.ts')).joinCommand,
    relay: async () => (await import('./relay.ts')).relayCommand,
  },
  'Trained models:': {
    inspect: async () => (await import('./inspect.ts')).inspectCommand,
    evaluate: async () => (await import('./evaluate.ts')).evaluateCommand,
    predict: async () => (await import('./predict.ts')).predictCommand,
    sample: async () => (await import('./sample.ts')).sampleCommand,
    shrink: async () => (await import('./shrink.ts')).shrinkCommand,
    export: async () => (await import('./export.ts')).exportCommand,
  },
  [OTHERS]: {
    doctor: async () =>
      (await import('./doctor.ts')).doctorCommand(async () => (await import('./doctor/backends.ts')).backendFindings),
    setup: async () => (await import('./setup.ts')).setupCommand,
  },
};

export const examples = `
Examples:
  murmur run flock                          train pruned and quantized replicas with eight peers on this machine
  murmur compare quickstart --links 20mbit  measure the time to target, against one machine and other methods
  murmur launch quickstart --hosts hosts    train on the machines in a host file
  murmur exec --peers 4 -- python train.py  run four copies of your own training script`;
