import type { Command } from 'commander';
import type { BackendName } from '../src/config/backends.ts';
import { backendHelp, collect, parseBackend, parsePeers, parseSeed } from './flags.ts';

/** The flags that override a scenario's fields. Only `murmur run` has `processes`. */
export interface ScenarioFlags {
  seed?: number;
  peers?: number;
  processes?: number;
  set?: string[];
  backend?: BackendName;
  mode?: string;
}

export const SCENARIO_HELP = 'a built-in scenario (see murmur list), or a .ts, .js or .mjs script';

/** Adds a scenario argument and its override flags to a command. */
export function takesScenario(command: Command, argument = '<name|file>', description = SCENARIO_HELP): Command {
  return takesOverrides(
    command
      .argument(argument, description)
      .option('--seed <n>', 'random seed for the data, the initial weights and training', parseSeed)
      .option('--peers <n>', 'number of peers', parsePeers),
  );
}

export function takesOverrides(command: Command): Command {
  return command
    .option('--set <path=value>', 'override a scenario field, such as target.value=0.9 (repeatable)', collect)
    .option('--backend <name>', backendHelp, parseBackend);
}
