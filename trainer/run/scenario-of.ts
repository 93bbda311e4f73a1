import type { Override } from '../../src/config/overrides.ts';
import { configError } from '../../src/support/errors.ts';
import { withDataPath } from '../resolver/data-defaults.ts';
import type { Scenario, ScenarioDefinition } from '../resolver/define-scenario.ts';
import { withEpochsAsSamples } from '../resolver/epochs.ts';
import { requireEffect, requireOwnExchange } from '../resolver/ignored-settings.ts';
import { loadScenario } from '../resolver/load.ts';
import { applyOverrides, parseOverride } from '../resolver/overrides.ts';
import { resolveScenarioForData } from '../resolver/resolve-for-data.ts';

/** The fields that have a flag of their own. These take precedence over the scenario and over `set`. */
const DIRECT_FIELDS = ['seed', 'peers', 'processes', 'backend', 'mode'] as const;

export type ScenarioOverrides = { readonly [Field in (typeof DIRECT_FIELDS)[number]]?: unknown } & {
  /** Assignments such as `target.value=0.9`. */
  readonly set?: readonly string[] | undefined;
  /** The file or folder to train on. See `withDataPath`. */
  readonly data?: string | undefined;
};

/**
 * Resolves a definition, a built-in name or a script path to a complete scenario with the overrides applied. Throws
 * CONFIG_INVALID, and any error from opening a table.
 */
export async function scenarioOf(source: ScenarioDefinition | string, given: ScenarioOverrides): Promise<Scenario> {
  const scenario = await scenarioWithEpochs(source, given);
  requireEffect(scenario, (given.set ?? []).map(parseOverride));
  return withEpochsAsSamples(scenario, process.cwd());
}

/** Like `scenarioOf`, but does not convert `limits.epochs` to samples, and accepts overrides without effect. */
export async function scenarioWithEpochs(
  source: ScenarioDefinition | string,
  given: ScenarioOverrides,
): Promise<Scenario> {
  const direct = DIRECT_FIELDS.filter((field) => given[field] !== undefined).map(
    (field): Override => ({ path: [field], value: given[field] }),
  );
  const overrides = [...(given.set ?? []).map(parseOverride), ...direct];
  const definition = typeof source === 'string' ? await loadScenario(source) : source;
  if (typeof definition !== 'object' || definition === null) {
    const problem = `expected a definition, a built-in name or a script path, got ${String(definition)}`;
    throw configError('scenario', problem, 'for example, pass "quickstart"');
  }
  if ('command' in definition) {
    const problem = 'this needs a scenario of the built-in trainer';
    const hint = 'pass a scenario with a command to murmur run, murmur compare or murmur launch';
    throw configError('command', problem, hint);
  }
  const changed = applyOverrides(definition, overrides);
  requireOwnExchange(changed, overrides);
  const placed = given.data === undefined ? changed : await withDataPath(changed, given.data);
  const scenario = await resolveScenarioForData(placed, process.cwd());
  // The scenario's own `processes` field is allowed, because it applies when the same scenario runs for real.
  if (given.processes !== undefined && scenario.mode === 'simulated') {
    const problem = 'a simulated run always uses one process';
    throw configError('--processes', problem, 'remove this option');
  }
  return scenario;
}
