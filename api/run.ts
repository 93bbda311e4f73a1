import type { RunEvent } from '../runner/sinks/event-sink.ts';
import type { OwnLoopSummary } from '../runner/summary/own-loop-summary.ts';
import type { Summary } from '../runner/summary/summary.ts';
import type { ScenarioDefinition } from '../scenarios/define-scenario.ts';
import type { ScriptScenarioDefinition } from '../scenarios/script-scenario.ts';
import type { BackendName } from '../trainer/compute/compute.ts';
import { AbortError } from './errors.ts';

/** A scenario definition, the name of a built-in scenario, or the path of a scenario script. */
export type ScenarioSource = ScenarioDefinition | string;

/** Overrides for a scenario's fields. */
export interface ScenarioOptions {
  /** The random seed for the data, the initial weights and training. */
  readonly seed?: number | undefined;
  /** The number of peers. */
  readonly peers?: number | undefined;
  /** The compute backend. The default is the fastest available. */
  readonly backend?: BackendName | undefined;
  /** Any other fields, in the form of `--set`, such as `['target.value=0.9']`. */
  readonly set?: readonly string[] | undefined;
}

/** The options of `run`. */
export interface RunOptions extends ScenarioOptions {
  /** `real` starts the peers in child processes. `simulated` runs them in this process on a virtual clock. */
  readonly mode?: 'real' | 'simulated' | undefined;
  /** The number of processes that real peers share. The default is one per peer. */
  readonly processes?: number | undefined;
  /** The folder in which the run creates its own results folder. The default is `runs`. */
  readonly out?: string | undefined;
  /** Called with every event that is written to `events.jsonl`. If it throws, the run stops and rethrows the error. */
  readonly onEvent?: ((event: RunEvent) => void) | undefined;
  /** Stops the run. The peers save their models, and `run` throws an `AbortError` with the partial summary. */
  readonly signal?: AbortSignal | undefined;
  /** A stream, such as `process.stderr`, for the progress display and warnings. By default nothing is printed. */
  readonly progress?: { write(text: string): unknown } | undefined;
}

/**
 * Trains a scenario on this machine and returns the summary that `murmur run --json` prints, with `peers[i].file` as
 * an absolute path. Missing the target is not an error: check `summary.converged`.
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
  const { runScenario } = await import('../runner/trainer/run-scenario.ts');
  checkOptions('run', options);
  const { runCommand, scriptOf } = await import('./script.ts');
  const script = await scriptOf(scenario, options);
  if (script !== null) return runCommand(script, options);
  const resolved = await scenarioOf(scenario as ScenarioSource, options);
  if (options.signal?.aborted) throw new AbortError(options.signal.reason);
  const events = guardCallback(options.onEvent, options.signal);
  try {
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
  } finally {
    events.stop();
  }
}
