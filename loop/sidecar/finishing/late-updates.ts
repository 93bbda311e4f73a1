import type { AccumulatorHost } from '../../../peer/accumulator/accumulator-host.ts';
import type { ReplicaWeights } from '../../../peer/accumulator/vectors/replica-weights.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import { decodeFrame, decodeUpdate, type Frame } from '../../../protocols/updates/frame.ts';
import type { SwarmConfig } from '../../../src/config/swarm-config.ts';
import { waitUntil } from '../../../src/support/notifier.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';

/** A loop can learn an update again by itself if that is under way for this many steps. */
const LATE_STEPS = 16;
/** A replica lacks the others' latest steps, so the shared weights may differ by this fraction of its change. */
const USUAL_GAP = 0.2;
/** A smaller fraction of an update is not worth another pass. */
const MIN_OVERSHOOT = 0.1;

export interface LateUpdatesComponents {
  readonly node: SwarmNode;
  readonly accumulator: AccumulatorHost;
  readonly weights: ReplicaWeights;
}

/**
 * This peer's updates that no other loop has trained on, because a slow link has held them until the end. The other peers
 * may have learned and published the same change, and no later step would correct the sum.
 */
export class LateUpdates {
  readonly #components: LateUpdatesComponents;
  readonly #config: SwarmConfig;
  readonly #inFlight: readonly Frame[];
  #unseen: readonly Frame[] = [];

  /** Call after the last upload, and before the closing passes. */
  constructor(components: LateUpdatesComponents, config: SwarmConfig) {
    const { exchange, identity, metrics } = components.node;
    this.#components = components;
    this.#config = config;
    const from = Math.max(this.#acknowledged, exchange.log.floor(identity.origin));
    const { entries } = exchange.log.entriesAfter(identity.origin, from, Number.POSITIVE_INFINITY);
    const frames = entries.map(({ bytes }) => decodeFrame(bytes, { layout: config.layout, nowMs: 0 }));
    const isLate = ({ samples }: Frame) => metrics.swarm.own - samples >= LATE_STEPS * config.batchSize;
    this.#inFlight = frames.some(isLate) ? frames : [];
  }

  /** Whether this peer's loop has ended with an old update still under way. */
  get isLate(): boolean {
    return this.#inFlight.length > 0;
  }

  get isPending(): boolean {
    return this.#unseen.length > 0;
  }

  /** Waits until all other loops have ended, and notes which updates have not reached them by then. */
  async watch(signal: AbortSignal): Promise<void> {
    const { members } = this.#components.node;
    await waitUntil(() => members.everyLive(({ status }) => Boolean(status?.loop?.final)), members.changes, signal);
    const acknowledged = this.#acknowledged;
    this.#unseen = this.#inFlight.filter(({ to }) => to > acknowledged);
  }

  /** Takes each update back through the residual, as far as the shared weights have gone past the loop's last ones. */
  *takeBack(): SlicedTask {
    const { accumulator } = this.#components.accumulator;
    const { weights } = this.#components;
    if ((yield* weights.gapToLast()) <= USUAL_GAP) return;
    for (const frame of this.#unseen) {
      const delta = decodeUpdate(frame, this.#config.layout, accumulator.unit);
      const overshoot = weights.overshootAlong(delta);
      if (overshoot >= MIN_OVERSHOOT) accumulator.accumulateUpdate(delta, -Math.min(1, overshoot));
      yield;
    }
  }

  get #acknowledged(): number {
    const { exchange, members } = this.#components.node;
    return Math.min(exchange.published, ...exchange.source.acknowledgedCounts((peer) => members.isLive(peer)));
  }
}
