import type { ReplicaStage, Status } from '../../protocols/status/messages.ts';
import {
  ALTERNATE_FROM,
  ALTERNATE_TO,
  compressionProgress,
  densityAt,
  regrows,
} from '../../src/compression/schedule.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { contributes, type Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';

/** A dense or compressed phase lasts at least this many steps per peer, and at least `MIN_PHASE_PASSES` passes. */
const PHASE_STEPS = 48;
const MIN_PHASE_PASSES = 2;
/**
 * A peer enters its private phase only if the skew (0 for IID shards, 1 for non-IID shards) is at most this value. With
 * more skew, the shared model would forget the data of a peer that stopped publishing.
 */
const MAX_PRIVATE_SKEW = 0.25;

/** Which weights a peer with a compressed (pruned or quantized) replica is currently training. */
export interface ReplicaPhase {
  /** Whether the peers differ in their compression. Pruned weights are then frozen, except in dense phases. */
  readonly isMixed: boolean;
  /** Whether to train the dense weights instead of the compressed replica. */
  readonly isDense: boolean;
}

/** The size of a replica once it is fully compressed. */
export interface ReplicaSize {
  /** The fraction of the pruned tensors' weights that is kept. */
  readonly density: number;
  /** The mean number of bits per weight, excluding the bits for positions. */
  readonly bitsPerWeight: number;
}

/**
 * The progress of the run, as a peer with a compressed replica sees it. Steps are counted as the total steps of the
 * swarm divided by the number of peers.
 */
export interface ReplicaProgress {
  readonly steps: number;
  readonly maxSteps: number;
  /** The steps added to the run after its scheduled end. The peer keeps publishing for that much longer. */
  readonly extraSteps?: number;
  /** How far `steps` advances with each step of this peer. */
  readonly pace: number;
}

/**
 * Whether a peer is in its private phase, in which it fine-tunes its compressed replica without publishing. Such a peer
 * counts neither in the damped sum nor in the final model.
 */
export const isPrivate = ({ status }: Member): boolean => status?.replica?.stage === 'private';

const bitsOf = ({ status }: Member): number => status?.replica?.bitsPerWeight ?? Number.POSITIVE_INFINITY;

/** Whether any peer has trained the shared weights as a replica of another size. */
export function hasOtherReplicas(members: Members, bitsPerWeight: number): boolean {
  const hasTrained = ({ samples, status }: Member) => samples > 0 && status !== null && status.state !== 'joining';
  return [...members.all()].some((member) => hasTrained(member) && bitsOf(member) !== bitsPerWeight);
}

/**
 * Decides when a compressed peer trains the dense weights, and when it stops publishing to fine-tune its own replica
 * (private fine-tuning). See docs/concepts/compressed-replicas.md.
 */
export class ReplicaSchedule implements ReplicaPhase {
  /** The size of this peer's compressed replica, or null if this peer does not compress its replica. */
  size: ReplicaSize | null = null;
  isMixed = false;
  isDense = false;
  #stage: ReplicaStage = 'common';
  #extraSteps = 0;
  readonly #node: SwarmNode;

  constructor(node: SwarmNode) {
    this.#node = node;
  }

  get isPrivate(): boolean {
    return this.#stage === 'private';
  }

  /**
   * The fraction of its fine-tuning that this peer publishes when its private phase ends. If no other peer has a larger
   * replica, the fraction is `1 / (number of peers with this replica size)`, which averages their fine-tuning.
   * Otherwise it is 0, because the fine-tuning would pull the dense weights toward this peer's compressed replica.
   */
  get fineTuningShare(): number {
    const equals = this.#partners().filter((member) => bitsOf(member) === this.size?.bitsPerWeight);
    return this.#stage === 'common' ? 1 / (1 + equals.length) : 0;
  }

  /** Whether the peers currently train different replicas. Their updates then conflict even with IID shards. */
  get areDistinct(): boolean {
    return (
      this.#stage !== 'common' ||
      !this.#node.members.everyLive(({ status }) => (status?.replica?.stage ?? 'common') === 'common')
    );
  }

  get status(): Status['replica'] {
    return this.size === null ? undefined : { bitsPerWeight: this.size.bitsPerWeight, stage: this.#stage };
  }

  /** The number of peers whose steps are summed, including this one. */
  get publishers(): number {
    const { split, members } = this.#node;
    return (
      split.contributing() - members.live().filter((member) => contributes(member.status) && isPrivate(member)).length
    );
  }

  /**
   * The factor on this peer's steps while they are not summed with those of other peers. That is the case if this peer
   * has stopped publishing, or if all other peers have. Null otherwise.
   */
  get soloFactor(): number | null {
    const peers = this.#node.split.contributing();
    // If the run has been extended, scale the steps by `1 / peers`. The replica has already recovered from pruning, and
    // smaller steps reduce its noise.
    if (this.isPrivate) return this.#extraSteps > 0 ? 1 / peers : 1;
    // If only this peer publishes, scale its steps down. At full size, they would bring back the noise that the swarm
    // has averaged out.
    return this.publishers === 1 && peers > 1 ? 1 / peers : null;
  }

  /** Returns the density of the weights that this peer trains in its current phase. */
  trainedDensity({ steps, maxSteps }: ReplicaProgress): number {
    if (this.size === null || this.isDense) return 1;
    return densityAt(compressionProgress(steps / maxSteps, this.isMixed), this.size.density);
  }

  /** Updates the phase. Call before computing the loop's next weights. `skew` is from 0 (IID) to 1 (non-IID). */
  update(
    { steps, maxSteps, extraSteps = 0, pace }: ReplicaProgress,
    { passSteps, skew }: { passSteps: number; skew: number },
  ): void {
    // Skip the schedule if the replica is very sparse. Such a replica never trains the dense weights, because it needs
    // all of its steps to recover from pruning.
    if (this.size === null || !regrows(this.size.density)) return;
    const own = this.size.bitsPerWeight;
    const partners = this.#partners();
    const largest = Math.max(own, ...partners.map(bitsOf));
    const stepsLeft = ALTERNATE_TO * maxSteps + extraSteps - steps;
    this.isMixed ||= partners.some((member) => bitsOf(member) !== own);
    const before = this.#stage;
    if (own === largest || steps < ALTERNATE_FROM * maxSteps) this.#stage = 'common';
    else if (!this.isPrivate || extraSteps > this.#extraSteps)
      this.#stage = stepsLeft <= 0 && skew <= MAX_PRIVATE_SKEW ? 'private' : 'distinct';
    this.#extraSteps = extraSteps;
    if (this.#stage !== before) this.#node.announce();

    // Peers alternate between dense and compressed phases, and half of them are in each phase at a time. `phaseSteps`
    // is an odd multiple of `PHASE_STEPS`, so that two peers in opposite phases mostly stay opposite even if their
    // `phaseSteps` differ.
    let phaseSteps = PHASE_STEPS;
    while (phaseSteps < MIN_PHASE_PASSES * passSteps * pace) phaseSteps *= 3;
    const hasCycle = 2 * phaseSteps <= (ALTERNATE_TO - ALTERNATE_FROM) * maxSteps;
    const rank = partners.filter(
      (member) => bitsOf(member) < largest && member.status!.shard! < this.#node.shard.number,
    ).length;
    // `phase` counts down to 0. Phase 0 is dense on all peers, because the shared weights hardly change after it.
    const phase = Math.floor(stepsLeft / phaseSteps);
    this.isDense = own < largest && hasCycle && stepsLeft > 0 && (phase === 0 || (phase + rank) % 2 === 0);
  }

  /**
   * Returns the other contributing peers. Unreachable peers are included, so that a lost connection does not alter the
   * schedule.
   */
  #partners(): Member[] {
    const { members, split } = this.#node;
    return [...members.live().filter(({ status }) => contributes(status)), ...split.unreachable()];
  }
}
