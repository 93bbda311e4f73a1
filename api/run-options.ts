import type { RunEvent } from '../runner/events/event-sink.ts';
import type { BackendName } from '../src/config/backends.ts';
import type { ScenarioDefinition } from '../trainer/resolver/define-scenario.ts';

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
