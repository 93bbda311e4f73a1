import type { PeerEvent } from '../../peer/events/events.ts';
import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import { StallWatch } from '../../runner/events/stall-watch.ts';
import type { MurmurError } from '../../src/support/errors.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { Manifest } from '../manifest.ts';
import { GRACE_MS } from '../results/swarm-ending.ts';

/** The grace period grows with the number of peers, because they all drain and evaluate at the same time. */
const GRACE_MS_PER_PEER = 4_000;
/**
 * The grace period also includes this many evaluations of the whole test set by the slowest peer. Each peer evaluates
 * both its model file and its local weights, which takes three minutes for four ResNet peers on two cores.
 */
const GRACE_EVALUATIONS = 4;
/** A round shows no progress until it ends, and each of its steps may take this long. */
const SLOWEST_STEP_MS = 60_000;

export interface DeadlineHandlers {
  /** Peers are still running well after their run should have ended. */
  onExpiry(): void;
  /** A run without a time limit is stuck. */
  onStall(error: MurmurError): void;
}

/** Keeps a local run from going on forever. */
export class RunDeadline {
  /** Whether a peer is finishing because the swarm has reached its target or its sample limit. */
  isOver = false;
  #cancelExpiry = (): void => {};
  readonly #stall: StallWatch | null;
  readonly #clock: Clock;
  readonly #manifest: Manifest;
  readonly #onExpiry: () => void;
  /** The size of the test set, relative to the evaluation subset. */
  #testSetRatio = 1;
  /** The slowest peer's measured or estimated time to evaluate the whole test set. */
  #evaluationMs = 0;
  /** When the time limit of the last peer to start expires. */
  #dueMs = 0;

  constructor(clock: Clock, manifest: Manifest, { onExpiry, onStall }: DeadlineHandlers) {
    this.#clock = clock;
    this.#manifest = manifest;
    this.#onExpiry = onExpiry;
    const { localSteps } = exchangeConfigOf(manifest.exchange);
    const busyMs = () => SLOWEST_STEP_MS * localSteps + GRACE_EVALUATIONS * this.#evaluationMs;
    this.#stall = manifest.limits.seconds === null ? new StallWatch(clock, busyMs, onStall) : null;
  }

  record(event: PeerEvent): void {
    this.#stall?.record(event);
    if (event.type === 'listening') this.restart();
    if (event.type === 'ready')
      this.#testSetRatio = Math.max(1, (event.testSamples ?? 0) / this.#manifest.evaluation.samples);
    if (event.type === 'evaluation')
      this.#evaluationMs = Math.max(
        this.#evaluationMs,
        1000 * event.tookSeconds * (event.whole ? 1 : this.#testSetRatio),
      );
    if (event.type === 'finishing') this.isOver ||= event.reason === 'target' || event.reason === 'samples';
    if (event.type === 'finishing' || event.type === 'finished') this.extend();
    if (event.type === 'transfer' && event.content === 'residual') this.extend();
  }

  /** Restarts the time limit. Each peer counts from its own start, which can be long after the first on a busy machine. */
  restart(): void {
    this.#dueMs = this.#clock.nowMs() + 1000 * (this.#manifest.limits.seconds ?? Number.POSITIVE_INFINITY);
    this.extend();
  }

  /** Restarts the grace period. */
  extend(): void {
    const leftMs = this.isOver ? 0 : Math.max(0, this.#dueMs - this.#clock.nowMs());
    const graceMs = GRACE_MS + GRACE_MS_PER_PEER * this.#manifest.peers + GRACE_EVALUATIONS * this.#evaluationMs;
    this.#cancelExpiry();
    if (Number.isFinite(leftMs)) this.#cancelExpiry = this.#clock.after(leftMs + graceMs, this.#onExpiry);
  }

  cancel(): void {
    this.#cancelExpiry();
    this.#stall?.[Symbol.dispose]();
  }
}
