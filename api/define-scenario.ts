import type { ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import type { ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';

/**
 * Gives a scenario its type and returns it unchanged, to be a script's default export. It is validated when it is used,
 * after overrides such as `--set` have been applied.
 */
export function defineScenario(definition: ScriptScenarioDefinition): ScriptScenarioDefinition;
export function defineScenario(definition: ScenarioDefinition): ScenarioDefinition;
export function defineScenario(definition: ScenarioDefinition | ScriptScenarioDefinition): typeof definition {
  return definition;
}
