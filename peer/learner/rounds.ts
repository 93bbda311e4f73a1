import type { FinishOptions, FinishReason } from '../engine/completion.ts';
import type { Engine, EngineComponents, EngineInit } from '../engine/engine.ts';
import type { WaitOptions } from '../engine/round-driver.ts';
import type { StartupHooks } from '../engine/startup.ts';
import type { Completeness } from '../membership/split-watch.ts';
import type { CompressionSchedule } from './compression-schedule.ts';
import type { HostedLearner } from './hosted-learner.ts';

/** How a learner's steps reach the other peers: by the default exchange, or in the fixed rounds of a pinned plan or a baseline. */
export interface Rounds {
  readonly engine: Engine;
  /** Whether all peers currently hold identical weights after each round. */
  readonly isLockstep: boolean;
  /** See `Engine.join`. */
  join(hooks: Pick<StartupHooks, 'onSettled'>, signal: AbortSignal): Promise<void>;
  /** Waits until the next round may begin, trains it, and publishes its update. Throws TRAINING_DIVERGED. */
  train(wait: Omit<WaitOptions, 'isBlocked'>): Promise<void>;
  /** Ends the run together with the other peers. */
  finish(options: Pick<FinishOptions, 'reason' | 'signal' | 'overtime'>): Promise<Completeness>;
  /** Returns to training after `finish`. */
  resume(): void;
  /** Leaves while the other peers keep training. The reason is null after a failure. */
  leave(reason: FinishReason | null): Promise<Completeness>;
}

export interface PeerComponents
  extends Omit<EngineComponents, 'accumulator' | 'reader' | 'allocate' | 'pause' | 'yieldThread'> {
  readonly learner: HostedLearner;
  /** Settles like `joining`, but may fail sooner if it finds that the peer cannot be admitted. */
  readonly watchJoin?: (joining: Promise<void>) => Promise<void>;
}

export interface RoundsInit extends Omit<EngineInit, 'planning'> {
  readonly compression: CompressionSchedule;
}
