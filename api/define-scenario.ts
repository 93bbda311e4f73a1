import { hasCommand, resolveScriptScenario, type ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import { resolveScenario, type ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';

/**
 * Validates a scenario and returns it unchanged, to be a script's default export. Defaults are filled in later, because
 * some depend on command-line overrides. Throws CONFIG_INVALID.
 */
export function defineScenario(definition: ScriptScenarioDefinition): ScriptScenarioDefinition;
export function defineScenario(definition: ScenarioDefinition): ScenarioDefinition;
export function defineScenario(definition: ScenarioDefinition | ScriptScenarioDefinition): typeof definition {
  if (hasCommand(definition)) resolveScriptScenario(definition);
  else resolveScenario(definition);
  return definition;
}
