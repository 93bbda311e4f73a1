/** The `murmur` command of the Python package: everything that a user's own loop needs, without the built-in trainer. */
import '../src/system/no-debugger.ts';
import { CommanderError } from 'commander';
import { tryOrNull } from '../src/support/try-or-null.ts';
import { main } from './main.ts';
import { type CommandGroups, OTHERS, programFor } from './program.ts';
import { runCommands } from './run-commands.ts';

const PARENT_POLL_MS = 500;

const commands: CommandGroups = {
  'Main commands:': {
    exec: async () => (await import('./exec.ts')).execCommand,
    compare: async () => (await import('./comparison.ts')).compareScriptCommand,
    launch: async () => (await import('./launch/start.ts')).launchScriptCommand,
    estimate: async () => (await import('./estimate.ts')).estimateCommand,
  },
  ...runCommands,
  'Peers that you start yourself:': {
    key: async () => (await import('./key.ts')).keyCommand,
    invite: async () => (await import('./invite.ts')).inviteCommand,
    relay: async () => (await import('./relay.ts')).relayCommand,
  },
  'Trained models:': {
    inspect: async () => (await import('./inspect.ts')).inspectCommand,
    export: async () => (await import('./export.ts')).exportCommand,
  },
  [OTHERS]: {
    doctor: async () => (await import('./doctor.ts')).doctorCommand(null),
  },
};

const examples = `
Examples:
  murmur exec --peers 4 -- python train.py
  murmur exec --peers 4 --uplink 20mbit --step 300ms -- python train.py
  murmur compare --target loss=2.1 --links 5mbit,50mbit --steps 300ms -- python train.py
  murmur launch --hosts hosts.txt -- python train.py

The commands of the built-in trainer, such as murmur run, come with the npm package.`;

/** On Windows, Python cannot replace itself with this process, and killing it would leave this one running. */
function exitWithParent(): void {
  const parent = process.ppid;
  const check = () => {
    if (!tryOrNull(() => process.kill(parent, 0))) process.exit(1);
  };
  setInterval(check, PARENT_POLL_MS).unref();
}

if (process.platform === 'win32') exitWithParent();
await main(async () => {
  const args = process.argv.slice(2);
  await (await programFor(args, commands, examples)).parseAsync(args, { from: 'user' }).catch((error) => {
    if (error instanceof CommanderError && error.code === 'commander.unknownCommand')
      error.message += "; this is the Python package's murmur, and only the npm package's has the built-in trainer";
    throw error;
  });
});
