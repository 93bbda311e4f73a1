import type { Network } from '../../../protocols/network.ts';
import {
  type Announcement,
  announcementBytes,
  factorsLength,
  type LowRankFactors,
  MAX_RANK,
  ranksUpTo,
  type Sides,
  sidesOf,
} from '../../../protocols/variates/messages.ts';
import { MAX_DIRECT_PEERS } from '../../../src/config/swarm-config.ts';
import { magnitudeRange } from '../../../src/kernels/dead-zone.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import type { Clock } from '../../../src/system/clock.ts';
import type { Engine } from '../../engine/engine.ts';
import { type ConflictBoard, exceedsChance } from '../conflict-board.ts';
import { MAX_SIDE } from '../rule/blocks.ts';
import { AnnouncementRoutes } from './announcement-routes.ts';
import { correctionOf, type Measured, measure, sampleOfCorrection, strengthOf } from './factors.ts';
import { ShardDifference } from './shard-difference.ts';

/** The number of steps between two announcements of a peer's mean gradient. */
const INTERVAL_STEPS = 8;
/** An announcement expires after `LIFETIME * INTERVAL_STEPS` steps. */
const LIFETIME = 6;
/** In gossip, the correction is recomputed at most once in this many steps. */
const GOSSIP_CORRECTION_STEPS = INTERVAL_STEPS / 2;
/** The fraction of the link that announcements may use. */
const LINK_SHARE = 1 / 3;
/**
 * The lowest rank to announce. If the link cannot carry this rank, nothing is announced, because updates make better
 * use of the bytes.
 */
const MIN_RANK = 2;
/**
 * Low-rank factors with values above this limit are not announced, because they could overflow in the loop's
 * arithmetic.
 */
const MAX_MAGNITUDE = 1e18;

/**
 * What the loop has to do after a sync. Each list holds one rank per trainable tensor, for that tensor's low-rank
 * approximation.
 */
export interface VariateOrders {
  /**
   * If set, the loop should now upload low-rank factors of its mean gradient, at these ranks. An entry of 0 means that
   * the loop can skip that tensor.
   */
  readonly announce?: readonly number[];
  /** If set, the gradient correction has changed, and the loop should download its factors, which have these ranks. */
  readonly correction?: readonly number[];
}

export interface ControlVariatesComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly engine: Engine;
  readonly conflicts: ConflictBoard;
  /**
   * Returns whether the tensor at a position is trained by all peers and is not a sparse table such as an embedding.
   */
  readonly isCommon: (position: number) => boolean;
  readonly supervise: (task: Promise<void>) => void;
}

/** An announcement, with this peer's step count at its arrival. */
type Held = Measured & { readonly step: number };

/**
 * Computes the gradient correction, `swarm's mean gradient - this peer's mean gradient`, from the peers' announcements.
 * See README.md.
 */
export class ControlVariates {
  /** The low-rank factors of the latest gradient correction. */
  correction: Float32Array = new Float32Array(0);
  readonly #components: ControlVariatesComponents;
  readonly #layout: TensorLayout;
  readonly #sides: readonly Sides[];
  readonly #routes: AnnouncementRoutes;
  /** The latest announcement of each peer, including this one. */
  readonly #held = new Map<PeerName, Held>();
  /** Measures the difference between this peer's shard and the others. Null while this peer announces nothing. */
  #difference: ShardDifference | null = null;
  #requestedStep = Number.NEGATIVE_INFINITY;
  /** The requests since the loop last supplied its mean gradient. */
  #unanswered = 0;
  #correctedStep = Number.NEGATIVE_INFINITY;
  #uploaded = new Float32Array(0);
  #hasChanged = false;

  constructor(components: ControlVariatesComponents, layout: TensorLayout) {
    this.#components = components;
    this.#layout = layout;
    this.#sides = sidesOf(layout);
    const deliver = (author: PeerName, announcement: Announcement) => this.#hold(author, announcement);
    this.#routes = new AnnouncementRoutes({ ...components, node: components.engine.node, deliver }, this.#sides);
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    this.#routes.start();
  }

  /** How much of the difference between the shards is being corrected, from 0 to 1. */
  get coverage(): number {
    const own = this.#own;
    if (own === undefined) return 0;
    const total = this.#others.reduce((sum, other) => sum + strengthOf(own, other), 0);
    return total / Math.max(1, this.#others.length, this.#routes.receivers.length);
  }

  /**
   * Whether the loop has been asked for its mean gradient, and has not supplied one. The first request only makes it begin
   * to track that mean.
   */
  get lacksGradients(): boolean {
    return this.#unanswered > 1 && this.#own === undefined;
  }

  /** Call once after each sync. */
  takeOrders(): VariateOrders {
    this.#expire();
    const announce = this.#step >= this.#requestedStep + INTERVAL_STEPS ? this.#request() : null;
    // In gossip, recompute the correction at most every `GOSSIP_CORRECTION_STEPS` steps. The correction has one term
    // per peer, so recomputing it for every announcement would be too slow.
    const isDue = !this.#routes.isGossip || this.#step >= this.#correctedStep + GOSSIP_CORRECTION_STEPS;
    const correction = this.#hasChanged && isDue ? this.#correct() : null;
    return { ...(announce && { announce }), ...(correction && { correction }) };
  }

  /** Receives the low-rank factors of the loop's mean gradient in chunks, and announces them after the last chunk. */
  upload(chunk: Float32Array, offset: number, ranks: readonly number[]): void {
    if (offset === 0) this.#uploaded = new Float32Array(factorsLength(ranks, this.#sides));
    this.#uploaded.set(chunk, offset);
    const isWhole = offset + chunk.length === this.#uploaded.length;
    if (isWhole && this.#difference !== null) this.#announce({ ranks, values: this.#uploaded }, this.#difference);
  }

  get #step(): number {
    return this.#components.engine.steps;
  }

  get #own(): Held | undefined {
    return this.#held.get(this.#components.network.self);
  }

  get #others(): Held[] {
    return [...this.#held.values()].filter((each) => each !== this.#own);
  }

  #hold(peer: PeerName, announcement: Announcement): void {
    const { sites, members } = this.#components.engine.node;
    const siteWeight = sites.ratioOf(members.get(peer));
    this.#held.set(peer, { ...measure(announcement, this.#sides), siteWeight, step: this.#step });
    this.#hasChanged = true;
  }

  #expire(): void {
    if (this.#held.size === 0) return;
    const current = [this.#components.network.self, ...this.#routes.receivers];
    for (const [peer, { step }] of this.#held) {
      if (current.includes(peer) && this.#step <= step + LIFETIME * INTERVAL_STEPS) continue;
      this.#held.delete(peer);
      this.#hasChanged = true;
    }
  }

  #request(): readonly number[] | null {
    const { conflicts, engine, network } = this.#components;
    const strengths = [...this.#held.values()].map(({ strength }) => strength);
    const evidence = Math.max(conflicts.mean, ...(exceedsChance(strengths, strengths.length) ? strengths : []));
    const affordable = evidence > 0 && this.#routes.receivers.length > 0 ? this.#affordableRanks() : null;
    if (affordable === null && this.#difference === null) return null;
    this.#difference = affordable && (this.#difference ?? new ShardDifference(evidence));
    if (affordable === null && this.#held.delete(network.self)) this.#hasChanged = true;
    if (this.#own === undefined) engine.planner.reservedBytesPerStep = 0;
    this.#requestedStep = this.#step;
    this.#unanswered = affordable === null ? 0 : this.#unanswered + 1;
    return affordable ?? ranksUpTo(0, this.#sides);
  }

  #affordableRanks(): number[] | null {
    const { engine, isCommon } = this.#components;
    const { sustainedBytesPerSecond, copies, stepMs, ceiling } = engine.planner;
    const perReceiver = (sustainedBytesPerSecond * Math.min(1, copies / this.#routes.receivers.length)) / 1000;
    // Skip long vectors, because a low-rank approximation cannot compress them. Skip embeddings too, because a
    // correction would move their unused rows.
    const isWanted = this.#layout.tensors.map(({ offset, size }, tensor) => {
      const { rows, columns } = this.#sides[tensor]!;
      return size > 0 && rows + columns <= Math.max(MAX_SIDE, size) && isCommon(offset);
    });
    // A correction's rank is the sum of all announced ranks, so each peer of a large swarm announces a lower rank.
    const share = Math.min(1, MAX_DIRECT_PEERS / this.#routes.receivers.length);
    for (let rank = Math.max(MIN_RANK, Math.floor(share * MAX_RANK)); rank >= MIN_RANK; rank--) {
      const ranks = ranksUpTo(rank, this.#sides).map((each, tensor) => (isWanted[tensor] ? each : 0));
      // The ceiling of a pruned peer lowers the rank, but never turns the correction off.
      const bytesPerStep =
        rank === MIN_RANK ? perReceiver * stepMs : Math.min(perReceiver * stepMs, ceiling.bytesPerStep);
      if (announcementBytes(ranks, this.#sides) <= LINK_SHARE * bytesPerStep * INTERVAL_STEPS) return ranks;
    }
    return null;
  }

  #announce(factors: LowRankFactors, measured: ShardDifference): void {
    const { engine } = this.#components;
    const { most } = magnitudeRange(factors.values);
    if (!(most > 0 && most < MAX_MAGNITUDE)) return;
    this.#unanswered = 0;
    const bytes = this.#routes.announce({ ...factors, strength: measured.strength });
    engine.planner.reservedBytesPerStep = (this.#routes.receivers.length * bytes) / INTERVAL_STEPS;
    measured.add(sampleOfCorrection({ ...this.#own!, strength: 1 }, this.#others, this.#sides));
  }

  #correct(): readonly number[] {
    const nothing = { ranks: ranksUpTo(0, this.#sides), values: new Float32Array(0), strength: 0 };
    const { ranks, values } = correctionOf(this.#own ?? measure(nothing, this.#sides), this.#others, this.#sides);
    this.correction = values;
    this.#correctedStep = this.#step;
    this.#hasChanged = false;
    return ranks;
  }
}
