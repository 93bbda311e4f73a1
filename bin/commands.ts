import { type CommandGroups, OTHERS } from './program.ts';

/** All commands, grouped as in `murmur --help`. Each is imported on demand to keep startup fast. */
export const commands: CommandGroups = {
  'Train on this machine:': {
    run: async () => (await import('./run.ts')).runCommand,
    exec: async () => (await import('./exec.ts')).execCommand,
    compare: async () => (await import('./compare.ts')).compareCommand,
    tune: async () => (await import('./tune.ts')).tuneCommand,
    'compare-compression': async () => (await import('./compare-compression.ts')).compareCompressionCommand,
    list: async () => (await import('./list.ts')).listCommand,
    data: async () => (await import('./data.ts')).dataCommand,
  },
  'Train on many machines:': {
    plan: async () => (await import('./plan.ts')).planCommand,
    estimate: async () => (await import('./estimate.ts')).estimateCommand,
    key: async () => (await import('./key.ts')).keyCommand,
    launch: async () => (await import('./launch.ts')).launchCommand,
    attach: async () => (await import('./launch/reattach.ts')).attachCommand,
    status: async () => (await import('./launch/reattach.ts')).statusCommand,
    stop: async () => (await import('./launch/reattach.ts')).stopCommand,
    fetch: async () => (await import('./launch/reattach.ts')).fetchCommand,
    clean: async () => (await import('./launch/clean.ts')).cleanCommand,
    peer: async () => (await import('./peer.ts')).peerCommand,
    relay: async () => (await import('./relay.ts')).relayCommand,
    invite: async () => (await import('./invite.ts')).inviteCommand,
    join: async () => (await import('./join.ts')).joinCommand,
    doctor: async () =>
      (await import('./doctor.ts')).doctorCommand(async () => (await import('./doctor/backends.ts')).backendFindings),
    watch: async () => (await import('./watch.ts')).watchCommand,
    report: async () => (await import('./report.ts')).reportCommand,
  },
  'Use a trained model:': {
    inspect: async () => (await import('./inspect.ts')).inspectCommand,
    evaluate: async () => (await import('./evaluate.ts')).evaluateCommand,
    predict: async () => (await import('./predict.ts')).predictCommand,
    sample: async () => (await import('./sample.ts')).sampleCommand,
    shrink: async () => (await import('./shrink.ts')).shrinkCommand,
    export: async () => (await import('./export.ts')).exportCommand,
  },
  [OTHERS]: { setup: async () => (await import('./setup.ts')).setupCommand },
};

export const examples = `
Examples:
  murmur run quickstart                     train a model with four peers on this machine
  murmur run quickstart --mode simulated    simulate the same run in one process
  murmur exec --peers 4 -- python train.py  run four copies of your own training script
  murmur launch quickstart --hosts hosts    train it on the machines in a host file
  murmur plan quickstart                    write manifest.json for a multi-machine run
  murmur peer --help                        show how to start a peer on each machine`;
