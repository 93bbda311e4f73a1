import type { Command } from 'commander';
import type { Scenario } from '../scenarios/define-scenario.ts';
import { loadScenario } from '../scenarios/load.ts';
import { applyOverrides, type Override, parseOverride } from '../scenarios/overrides.ts';
import { resolveWithTabularDefaults } from '../scenarios/tabular-defaults.ts';
import type { BackendName } from '../src/compute/compute.ts';
import { backendHelp, collect, parseBackend, parsePeers, parseSeed } from './flags.ts';

/** What chooses a scenario and changes it; `processes` and `mode` are of runs alone. */
export interface ScenarioFlags {
  seed?: number;
  peers?: number;
  processes?: number;
  set?: string[];
  backend?: BackendName;
  mode?: string;
}

const described = 'a built-in scenario (murmur list shows them), or a .ts, .js or .mjs script';

/** Lets a command take a scenario. */
export function takesScenario(command: Command): Command {
  return takesFlags(command.argument('<name|file>', described));
}

/** Lets a command take one scenario or several. */
export function takesScenarios(command: Command): Command {
  return takesFlags(command.argument('<name|file...>', described));
}

function takesFlags(command: Command): Command {
  return command
    .option('--seed <n>', 'seed of the data, the model and every random choice', parseSeed)
    .option('--peers <n>', 'number of peers', parsePeers)
    .option('--set <path=value>', 'set any field of the scenario, such as target.value=0.9 (repeatable)', collect)
    .option('--backend <name>', backendHelp, parseBackend);
}

/** The scenario as the flags have it. Throws CONFIG_INVALID, and what opening a table throws. */
export async function scenarioOf(nameOrFile: string, flags: ScenarioFlags): Promise<Scenario> {
  const overrides = [...(flags.set ?? []).map(parseOverride), ...flagOverrides(flags)];
  return resolveWithTabularDefaults(applyOverrides(await loadScenario(nameOrFile), overrides), process.cwd());
}

/** Flags speak last, after the script and `--set`. */
function flagOverrides({ seed, peers, processes, backend, mode }: ScenarioFlags): Override[] {
  const given: [string, unknown][] = [
    ['seed', seed],
    ['peers', peers],
    ['processes', processes],
    ['backend', backend],
    ['mode', mode],
  ];
  return given.flatMap(([field, value]) => (value === undefined ? [] : { path: [field], value }));
}
