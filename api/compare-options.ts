import type { ScenarioOptions } from './run-options.ts';

/** The options of `compare`. They correspond to the flags of `murmur compare`. */
export interface CompareOptions extends Omit<ScenarioOptions, 'peers' | 'set'> {
  /** Assignments as in `--set`, which also sweep and tune, such as `['diloco:parameters.local_steps=20..80']`. */
  readonly set?: readonly string[] | undefined;
  /** The number of peers, or several numbers to test. */
  readonly peers?: number | readonly number[] | undefined;
  /** The exchange strategies to compare, such as `['partial', 'dense']`. The default is `one-machine` and all that exchange updates. */
  readonly strategies?: readonly string[] | undefined;
  /** The number of seeds per system. By default, seeds are added until the verdict is clear, up to 10. */
  readonly seeds?: number | undefined;
  /** The lengths to run instead of searching. They replace `{length}` in a script's command, or a scenario's limit. */
  readonly lengths?: readonly number[] | undefined;
  /** The time per setting after which no seed is added. The default is 30. */
  readonly maxMinutes?: number | undefined;
  /** For a script, a separate command for one machine. */
  readonly baseline?: readonly string[] | undefined;
  /** For a script, commands with their own `torch.distributed` code. Each is one more system. */
  readonly rivals?: readonly (readonly string[])[] | undefined;
  /** Whether to train again instead of reusing finished runs. */
  readonly fresh?: boolean | undefined;
  /** The link speeds to test, such as `['10mbit', '100mbit']`. */
  readonly links?: readonly string[] | undefined;
  /** The simulated durations of a gradient step to test, such as `['5ms', '50ms']`. */
  readonly steps?: readonly string[] | undefined;
  /** `simulated` (the default), `real` for local processes, or `hosts` for Linux network namespaces. */
  readonly mode?: 'simulated' | 'real' | 'hosts' | undefined;
  /** Whether to tune each strategy's own parameters. By default, only the built-in trainer's learning rate on one machine is tuned. */
  readonly tune?: boolean | undefined;
  /** The number of trials for each system that is tuned. The default is 8. */
  readonly trials?: number | undefined;
  /** The number of simulated runs to make at once. The default is one per core, if the memory allows. */
  readonly jobs?: number | undefined;
  /** The folder in which the comparison creates its own folder. The default is `runs`. */
  readonly out?: string | undefined;
  /** Stops the comparison with an `AbortError`. Calling `compare` again resumes it. */
  readonly signal?: AbortSignal | undefined;
  /** A stream, such as `process.stderr`, for progress lines. By default nothing is printed. */
  readonly progress?: { write(text: string): unknown } | undefined;
}
