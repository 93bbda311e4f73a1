import { constants, statSync } from 'node:fs';
import type { Command } from 'commander';
import { applyScriptOverrides, hasCommand, type ScriptScenarioDefinition } from '../../loop/script/script-scenario.ts';
import { configError } from '../../src/support/errors.ts';
import { builtInNames, loadScenario } from '../../trainer/resolver/load.ts';

/** Returns a script's scenario, or null if the arguments are meant for the built-in trainer. Throws CONFIG_INVALID. */
export async function scriptIn(
  args: readonly string[],
  set: readonly string[] = [],
): Promise<ScriptScenarioDefinition | null> {
  const first = args[0]!;
  const hasDashes = process.argv.includes('--');
  const isProgram = hasDashes && ((statSync(first, { throwIfNoEntry: false })?.mode ?? 0) & constants.S_IXUSR) !== 0;
  if (/\.m?[jt]s$/.test(first) && !isProgram) {
    const definition: unknown = await loadScenario(first);
    return hasCommand(definition) && args.length === 1 ? applyScriptOverrides(definition, set) : null;
  }
  if (first.endsWith('.json') || (await builtInNames()).includes(first) || !hasDashes) return null;
  return applyScriptOverrides({ command: [...args] }, set);
}

/** Throws CONFIG_INVALID if the user has passed one of these options. */
export function refuseOptions(
  command: Command,
  names: readonly string[],
  purpose: 'a script' | 'a scenario or a script' | 'the built-in trainer',
): void {
  const name = names.find((each) => command.getOptionValueSource(each) === 'cli');
  if (name === undefined) return;
  const isNegated = command.getOptionValue(name) === false;
  const field = command.options.find((option) => option.attributeName() === name && option.negate === isNegated)!.long!;
  throw configError(field, `applies only to ${purpose}`, 'remove this option');
}
