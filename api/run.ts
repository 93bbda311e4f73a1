import type { OwnLoopSummary } from '../loop/results/own-loop-summary.ts';
import type { ScriptScenarioDefinition } from '../loop/script/script-scenario.ts';
import type { Summary } from '../trainer/results/trainer-summary.ts';
import { AbortError } from './errors.ts';
import type { RunOptions, ScenarioSource } from './run-options.ts';

/**
 * Trains a scenario on this machine and returns the summary that `murmur run --json` prints, with `peers[i].file` as
 * an absolute path. Missing the target is not an error: check `summary.converged`, which is null without a target.
 *
 * @throws MurmurError if the scenario or its data are invalid, training fails, or the results cannot be written
 * @throws AbortError if `signal` is aborted
 */
export function run(scenario: ScriptScenarioDefinition, options?: RunOptions): Promise<OwnLoopSummary>;
export function run(scenario: ScenarioSource, options?: RunOptions): Promise<Summary>;
export async function run(
  scenario: ScenarioSource | ScriptScenarioDefinition,
  options: RunOptions = {},
): Promise<Summary | OwnLoopSummary> {
  const { checkOptions, guardCallback, libraryComponents, scenarioOf, withAbsoluteFiles } = await import(
    './support.ts'
  );
  const { runScenario } = await import('../trainer/run/run-scenario.ts');
  checkOptions('run', options);
  const { runCommand, scriptOf } = await import('./script.ts');
  const script = await scriptOf(scenario, options);
  if (script !== null) return runCommand(script, options);
  const resolved = await scenarioOf(scenario as ScenarioSource, options);
  if (options.signal?.aborted) throw new AbortError(options.signal.reason);
  using events = guardCallback(options.onEvent, options.signal);
  const { ending, summary, folder, missing } = await runScenario(
    { ...libraryComponents(options.progress, events.signal), onEvent: events.call },
    resolved,
    { out: options.out ?? 'runs', working: process.cwd() },
  );
  events.rethrow();
  if (ending.kind === 'failed') throw ending.error;
  const result = withAbsoluteFiles(summary, folder);
  if (ending.kind === 'interrupted') throw new AbortError(events.signal.reason, result);
  if (missing !== null) throw missing;
  return result;
}
