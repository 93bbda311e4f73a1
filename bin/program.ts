import { existsSync, readFileSync } from 'node:fs';
import { Command } from 'commander';

/** package.json is one folder up from the sources, and two from the built files. */
const packageFile = ['../package.json', '../../package.json']
  .map((path) => new URL(path, import.meta.url))
  .find((url) => existsSync(url))!;
const version: string = JSON.parse(readFileSync(packageFile, 'utf8')).version;

const OTHERS = 'Other commands:';

/** All commands, grouped as in `murmur --help`. Each is imported on demand to keep startup fast. */
const commands: Readonly<Record<string, Readonly<Record<string, () => Promise<Command>>>>> = {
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
    peer: async () => (await import('./peer.ts')).peerCommand,
    relay: async () => (await import('./relay.ts')).relayCommand,
    invite: async () => (await import('./invite.ts')).inviteCommand,
    join: async () => (await import('./join.ts')).joinCommand,
    doctor: async () => (await import('./doctor.ts')).doctorCommand,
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

/**
 * Builds the parser for these arguments. It contains only the named command, or all commands if none is named. Errors
 * are thrown for the caller to print.
 */
export async function programFor([named]: readonly string[]): Promise<Command> {
  const program = new Command('murmur')
    .description('Train one neural network on many machines with no server.')
    .version(version)
    // The group of the built-in `help` command.
    .commandsGroup(OTHERS)
    .helpCommand(true)
    .addHelpText(
      'after',
      `
Examples:
  murmur run quickstart                     train a model with four peers on this machine
  murmur run quickstart --mode simulated    simulate the same run in one process
  murmur exec --peers 4 -- python train.py  run four copies of your own training script
  murmur plan quickstart                    write manifest.json for a multi-machine run
  murmur peer --help                        show how to start a peer on each machine`,
    );
  const listed = Object.entries(commands).flatMap(([group, members]) =>
    Object.entries(members).map(([name, load]) => ({ group, name, load })),
  );
  const wanted = listed.filter(({ name }) => name === named);
  for (const { group, load } of wanted.length > 0 ? wanted : listed) {
    program.addCommand((await load()).helpGroup(group));
  }
  for (const command of [program, ...program.commands]) {
    command.exitOverride().configureOutput({ writeErr: () => {} });
  }
  return program;
}
