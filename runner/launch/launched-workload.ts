import type { LoggedTarget } from '../../src/config/metrics.ts';
import type { Workload } from '../results/workload.ts';
import type { Invocation, Job, ReadyHost } from './host/protocol.ts';

/** What distinguishes one peer of a launch. */
export interface PeerPlacement {
  readonly shard: number;
  /** The absolute path of its own state folder. */
  readonly state: string;
  /** Whether the launch resumes an earlier one. */
  readonly isResumed: boolean;
}

/** What the launcher needs to start the trainer or a script. */
export interface LaunchedWorkload extends Pick<Job, 'program'>, Pick<ReadyHost, 'sources'> {
  readonly name: string;
  /** See `Workload`. Later commands open the workload from these files, and from the target in the launch record. */
  readonly settingsFiles: Workload['settingsFiles'];
  readonly target: LoggedTarget | null;
  /** The files that each host gets, by name. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** Returns the files that a host with these shards must have. */
  inputsOf(shards: readonly number[]): Job['inputs'];
  invocationOf(placement: PeerPlacement): Invocation;
}
