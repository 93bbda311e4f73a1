import type { SystemResult } from '../runner/trainer/compare/systems.ts';
import { AbortError } from './errors.ts';
import type { ScenarioOptions, ScenarioSource } from './run.ts';

/** The options of `compare`. They correspond to the flags of `murmur compare`. */
export interface CompareOptions extends ScenarioOptions {
  /** The exchange strategies to compare, such as `['partial', 'dense']`. The default is all that exchange updates. */
  readonly strategies?: readonly string[] | undefined;
  /** Python baselines to include, such as `['ddp', 'hivemind']`. They need the mode `real` or `hosts`. */
  readonly external?: readonly string[] | undefined;
  /** The number of runs per strategy. All strategies use the same seeds. The default is 10. */
  readonly seeds?: number | undefined;
  /** The link speeds to test, such as `['10mbit', '100mbit']`. */
  readonly links?: readonly string[] | undefined;
  /** The simulated durations of a gradient step to test, such as `['5ms', '50ms']`. */
  readonly steps?: readonly string[] | undefined;
  /** `simulated` (the default), `real` for local processes, or `hosts` for Linux network namespaces. */
  readonly mode?: 'simulated' | 'real' | 'hosts' | undefined;
  /** Whether to tune each strategy's learning rate first. */
  readonly tune?: boolean | undefined;
  /** The folder in which the comparison creates its own folder. The default is `runs`. */
  readonly out?: string | undefined;
  /** Stops the comparison with an `AbortError`. Calling `compare` again resumes it. */
  readonly signal?: AbortSignal | undefined;
  /** A stream, such as `process.stderr`, for progress lines. By default nothing is printed. */
  readonly progress?: { write(text: string): unknown } | undefined;
}

/** The results for one combination of scenario, link speed and step time. */
export interface ComparisonResult {
  /** The scenario's name. */
  readonly scenario: string;
  /** How the peers were run. */
  readonly mode: 'simulated' | 'real' | 'hosts';
  /** The link speed, or null if the scenario's own was used. */
  readonly link: string | null;
  /** The step time, or null if the scenario's own was used. */
  readonly step: string | null;
  /** The number of seeds that were run. */
  readonly seeds: number;
  /** The time, bytes and samples that each strategy needed to reach the target. */
  readonly systems: readonly SystemResult[];
}

/**
 * Measures how fast each exchange strategy reaches the target, as `murmur compare` does, and writes `compare.json` and
 * `compare.html`. Returns one result per combination of scenario, link speed and step time.
 *
 * @throws MurmurError if a scenario or option is invalid, or a run fails
 * @throws AbortError if `signal` is aborted
 */
export async function compare(
  scenarios: ScenarioSource | readonly ScenarioSource[],
  options: CompareOptions = {},
): Promise<ComparisonResult[]> {
  const { checkOptions, libraryComponents } = await import('./support.ts');
  const { prepareComparison, runComparison } = await import('../runner/trainer/run-comparison.ts');
  checkOptions('compare', options);
  const init = await prepareComparison([scenarios].flat(), options);
  const { progress, signal = new AbortController().signal } = options;
  const outcome = signal.aborted ? null : await runComparison(libraryComponents(progress, signal), init);
  if (outcome === null) throw new AbortError(signal.reason);
  return outcome.results;
}
