import { assign, type Override, parseAssignment } from '../../src/config/overrides.ts';
import { expandShorthands, type ScenarioDefinition } from './define-scenario.ts';
import { scenarioSchema } from './schema.ts';

/** Fields that exclude each other: overriding one removes the other. */
const REPLACES: Readonly<Record<string, readonly string[]>> = {
  'limits.epochs': ['limits', 'samples'],
  'limits.samples': ['limits', 'epochs'],
};

/** Parses text such as `training.batchSize=64`. */
export function parseOverride(text: string): Override {
  return parseAssignment(scenarioSchema, text.replace(/^\s*task\s*=/, 'task.name='));
}

/** Returns a copy of the definition with the overrides applied in order. */
export function applyOverrides(definition: ScenarioDefinition, overrides: readonly Override[]): ScenarioDefinition {
  let changed = expandShorthands(definition);
  for (const { path, value } of overrides) {
    changed = assign(changed, path, value);
    const replaced = REPLACES[path.join('.')];
    if (replaced !== undefined) changed = assign(changed, replaced, undefined);
  }
  return changed;
}
