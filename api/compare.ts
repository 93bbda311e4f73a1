import type { ScriptResults } from '../loop/compare/results.ts';
import type { ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import type { Findings } from '../runner/compare/findings.ts';
import type { TrainerResults } from '../trainer/compare/review.ts';
import type { CompareOptions } from './compare-options.ts';
import { AbortError } from './errors.ts';
import type { ScenarioSource } from './run-options.ts';

/** The results for one combination of scenario, number of peers, link speed and step time. */
export interface ComparisonResult extends TrainerResults, Findings {}

/** The results of a scenario with a command, for one step time. */
export interface ScriptComparisonResult extends ScriptResults, Findings {}

/**
 * Measures the time to target of each strategy, or of a script alone and in swarms, as `murmur compare` does, and writes `compare.json` and
 * `compare.html`. Returns one result per combination of scenario, number of peers, link speed and step time. A script's peers and links share one result.
 *
 * @throws MurmurError if a scenario or option is invalid, or a run fails
 * @throws AbortError if `signal` is aborted
 */
export function compare(
  scenario: ScriptScenarioDefinition,
  options?: CompareOptions,
): Promise<ScriptComparisonResult[]>;
export function compare(
  scenarios: ScenarioSource | readonly ScenarioSource[],
  options?: CompareOptions,
): Promise<ComparisonResult[]>;
export async function compare(
  scenarios: ScriptScenarioDefinition | ScenarioSource | readonly ScenarioSource[],
  options: CompareOptions = {},
): Promise<Findings[]> {
  const { compareSources } = await import('./compare-sources.ts');
  const results = await compareSources([scenarios].flat(), options);
  if (results === null) throw new AbortError(options.signal?.reason);
  return results;
}
