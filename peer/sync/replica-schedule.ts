import type { ReplicaStage, Status } from '../../protocols/status/messages.ts';
import { ALTERNATE_FROM, ALTERNATE_TO, regrows } from '../../src/compression/schedule.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { contributes, type Member } from '../membership/member.ts';

/** A phase lasts this many steps per peer, and at least this many passes. */
const PHASE_STEPS = 48;
const MIN_PHASE_PASSES = 2;
/** If the shards differ by more, the shared model would forget those of the peers that stop publishing. */
const MAX_PRIVATE_SKEW = 0.25;

/** What a compressed peer trains at the moment. */
export interface ReplicaPhase {
  /** Whether the peers differ in their compression. Pruned weights are then frozen, except in dense phases. */
  readonly isMixed: boolean;
  /** Whether to train the dense weights instead of the replica. */
  readonly isDense: boolean;
}

/** What a replica is like once it is fully compressed. */
export interface ReplicaSize {
  /** The fraction of the pruned tensors' weights that is kept. */
  readonly density: number;
  /** The mean size of a weight, without its position. */
  readonly bitsPerWeight: number;
}

/** Where a compressed peer stands. Steps are those of the swarm, per peer. */
export interface ReplicaProgress {
  readonly steps: number;
  readonly maxSteps: number;
  /** The steps that the run has added to the schedule after its end. They postpone the private phase. */
  readonly extraSteps?: number;
  /** The swarm's steps per step of this peer. */
  readonly pace: number;
}

/** Whether a peer keeps its steps to itself, and so counts neither in the damped sum nor in the final model. */
export const isPrivate = ({ status }: Member): boolean => status?.replica?.stage === 'private';

const bitsOf = ({ status }: Member): number => status?.replica?.bitsPerWeight ?? Number.POSITIVE_INFINITY;

/** Decides when a compressed peer trains the dense weights, and when it stops publishing. See src/compression/README.md. */
export class ReplicaSchedule implements ReplicaPhase {
  /** Null for a dense peer. */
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
   * The share of its fine-tuning that a peer publishes when its private phase ends. If its replica is now the largest, it
   * averages with its equals. Otherwise it publishes none, which would pull the dense weights toward its own replica.
   */
  get fineTuningShare(): number {
    const equals = this.#partners().filter((member) => bitsOf(member) === this.size?.bitsPerWeight);
    return this.#stage === 'common' ? 1 / (1 + equals.length) : 0;
  }

  /** Whether the peers train different replicas at the moment. Their updates then conflict even if their data is alike. */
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

  /** If the private phase leaves nobody to sum this peer's steps with, the factor on them. Otherwise null. */
  get soloFactor(): number | null {
    const peers = this.#node.split.contributing();
    // A replica that fine-tunes again has had time to recover from pruning, so only the noise matters.
    if (this.isPrivate) return this.#extraSteps > 0 ? 1 / peers : 1;
    // At their full length, the steps of one peer would bring back the noise that the swarm has averaged out.
    return this.publishers === 1 && peers > 1 ? 1 / peers : null;
  }

  /** Call before weights are handed out. `skew` is that of `LoopFairness`. */
  update(
    { steps, maxSteps, extraSteps = 0, pace }: ReplicaProgress,
    { passSteps, skew }: { passSteps: number; skew: number },
  ): void {
    // A very sparse replica needs all of its steps to recover from pruning.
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

    // With odd multiples, peers whose passes differ in length are still in opposite phases for most of the time.
    let phaseSteps = PHASE_STEPS;
    while (phaseSteps < MIN_PHASE_PASSES * passSteps * pace) phaseSteps *= 3;
    const hasCycle = 2 * phaseSteps <= (ALTERNATE_TO - ALTERNATE_FROM) * maxSteps;
    const rank = partners.filter(
      (member) => bitsOf(member) < largest && member.status!.shard! < this.#node.shard.number,
    ).length;
    // The last phase is dense on all peers, because the shared weights hardly change after it.
    const phase = Math.floor(stepsLeft / phaseSteps);
    this.isDense = own < largest && hasCycle && stepsLeft > 0 && (phase === 0 || (phase + rank) % 2 === 0);
  }

  /** Returns the peers that may still want the model. A lost connection is no reason to change the schedule. */
  #partners(): Member[] {
    const { members, split } = this.#node;
    return [...members.live().filter(({ status }) => contributes(status)), ...split.unreachable()];
  }
}
