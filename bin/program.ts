import { Command } from 'commander';
import { VERSION } from '../src/version.ts';
import { failOnUnwrittenOutput } from './failed-output.ts';
import { withFlagGroups } from './flag-groups.ts';

export const OTHERS = 'Setup and help:';

/** The commands of each group in `murmur --help`. Each is imported on demand to keep startup fast. */
export type CommandGroups = Readonly<Record<string, Readonly<Record<string, () => Promise<Command>>>>>;

/**
 * Builds the parser for these arguments. It contains only the named command, or all commands if none is named. Errors
 * are thrown for the caller to print. From now on, a failed write to standard output fails the process.
 */
export async function programFor(
  [named]: readonly string[],
  commands: CommandGroups,
  examples: string,
): Promise<Command> {
  failOnUnwrittenOutput(named);
  const program = new Command('murmur')
    .description('Train one neural network on many machines with no server.')
    .version(VERSION)
    .configureHelp({ subcommandTerm: (command) => command.name() })
    // The group of the built-in `help` command.
    .commandsGroup(OTHERS)
    .helpCommand(true)
    .addHelpText('after', examples);
  const listed = Object.entries(commands).flatMap(([group, members]) =>
    Object.entries(members).map(([name, load]) => ({ group, name, load })),
  );
  const wanted = listed.filter(({ name }) => name === named);
  for (const { group, load } of wanted.length > 0 ? wanted : listed) {
    program.addCommand(withFlagGroups(await load()).helpGroup(group));
  }
  for (const command of [program, ...program.commands]) {
    command.exitOverride().configureOutput({ writeErr: () => {} });
  }
  return program;
}
