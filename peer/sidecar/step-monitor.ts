import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import type { Member } from '../membership/member.ts';
import { sampleEntries } from '../replica/guards/step-size.ts';
import { UpdateGuard } from '../replica/guards/update-guard.ts';
import type { Replica } from '../replica/replica.ts';

/** Steps that are this many times as large as another peer's come from another learning rate, not from other data. */
const MISMATCH_FACTOR = 20;
/** A peer's step size is the median over this many syncs. A late joiner is checked for as long. */
const RECENT_SYNCS = 5;
/** Peers further apart than this may be in different phases of their schedule, so their steps are not compared. */
const NEARBY = { share: 0.1, steps: 32 };
/**
 * A client that cannot measure single steps may have edited the weights. Such a change counts as a bad step only if it
 * makes a weight this many times as large as any so far, and as 1.
 */
const EXPLOSION_FACTOR = 4;

/** Keeps the steps of an own loop from ruining the swarm's model. It corrects the uploaded weights in place. */
export class StepMonitor {
  /** Whether this peer joined a swarm that had trained already, and so defers to the step size of the others. */
  isLate = false;
  readonly #node: SwarmNode;
  readonly #guard: UpdateGuard;
  /** The largest optimizer step of the current sync, or null if the client cannot measure it. */
  #measured: number | null = null;
  #rejection: MurmurError | null = null;
  /** The factor by which the steps of the current sync are scaled down. */
  #scale = 1;
  #isScaling = false;
  #largestWeight = 1;
  /** The measured steps of the latest syncs that were not discarded. */
  #recent: number[] = [];
  readonly #compared = new Set<PeerName>();

  constructor(node: SwarmNode, replica: Replica) {
    this.#node = node;
    this.#guard = new UpdateGuard(replica, null);
  }

  /** The typical size of this peer's measured steps, for its status message. */
  get stepSize(): number | null {
    return this.#recent.length === RECENT_SYNCS ? lowerMedian(this.#recent)! : null;
  }

  /** @param measured The largest optimizer step since the last sync. See `relativeStep`. */
  beginSync(measured: number | null): void {
    this.#measured = measured;
    this.#rejection = null;
    if (measured !== null) this.#check(measured);
    this.#scale = measured === null || this.#rejection !== null ? 1 : this.#scaleFor(measured);
  }

  /** Takes the rejected part of the steps out of a chunk. `before` is the chunk as it was handed out. */
  correct(before: Float32Array, after: Float32Array): void {
    if (this.#measured === null && this.#rejection === null) this.#checkUnmeasured(before, after);
    if (this.#rejection !== null) after.set(before);
    else if (this.#scale < 1) {
      for (let i = 0; i < after.length; i++) after[i] = before[i]! + this.#scale * (after[i]! - before[i]!);
    }
  }

  /** Returns why the steps of this sync were discarded, if they were. Throws TRAINING_DIVERGED if that keeps happening. */
  endSync(): string | undefined {
    const rejection = this.#rejection;

    if (rejection === null) {
      this.#guard.accepted();
      this.#record(this.#measured ?? 0);
      return undefined;
    }
    const { problem } = rejection.failure as { problem: string };
    if (this.#guard.rejected(rejection)) return problem;
    const field = `shard ${this.#node.shard.number}`;
    const hint = "check this peer's data for extreme values, or clip its gradients";
    throw new MurmurError({ code: 'TRAINING_DIVERGED', field, problem: `${problem}, and this keeps happening`, hint });
  }

  /** Warns if a member's steps are far larger than this peer's. It compares them once, when both are first known. */
  compareWith(member: Member): void {
    const theirs = member.status?.loop?.stepSize ?? null;
    const { stepSize } = this;
    if (theirs === null || stepSize === null || this.#compared.has(member.name)) return;
    this.#compared.add(member.name);
    if (theirs > MISMATCH_FACTOR * stepSize && this.#isNearby(member))
      this.#node.reporter.largerSteps(member, theirs / stepSize);
  }

  #record(size: number): void {
    if (size === 0) return;
    const isFirst = this.#recent.length === RECENT_SYNCS - 1;
    this.#recent = [...this.#recent, size].slice(-RECENT_SYNCS);
    if (!isFirst) return;
    this.#node.announce();
    for (const member of this.#node.members.live()) this.compareWith(member);
  }

  #scaleFor(measured: number): number {
    const { members, reporter, shard } = this.#node;
    if (!this.isLate || (this.stepSize !== null && !this.#isScaling)) return 1;
    const others = members.live().filter((member) => this.#isScaling || this.#isNearby(member));
    const sizes = others.flatMap(({ status }) => status?.loop?.stepSize ?? []);
    const ratio = measured / (lowerMedian(sizes) ?? Number.POSITIVE_INFINITY);
    // Once the learning rate is known to be wrong, the steps are scaled even if they happen to be smaller.
    if (ratio <= (this.#isScaling ? 1 : MISMATCH_FACTOR)) return 1;
    if (!this.#isScaling) {
      const problem = `shard ${shard.number} takes steps about ${Math.round(ratio)} times as large as the swarm's`;
      reporter.warn(
        'STEP_SIZE_DIFFERS',
        `${problem}, so they are scaled down; use the same learning rate on every peer`,
      );
    }
    this.#isScaling = true;
    return 1 / ratio;
  }

  #isNearby({ samples }: Member): boolean {
    const { own } = this.#node.metrics.swarm;
    return Math.abs(samples - own) <= NEARBY.share * own + NEARBY.steps;
  }

  #checkUnmeasured(before: Float32Array, after: Float32Array): void {
    const [from, to] = [sampleEntries(before), sampleEntries(after)];
    const largestOf = (values: number[]) => Math.max(...values.map(Math.abs));
    this.#largestWeight = Math.max(this.#largestWeight, largestOf(from));
    const change = largestOf(to.map((value, k) => value - from[k]!));
    // Weights that are not finite end the loop with an error that names the tensor.
    if (Number.isFinite(change)) this.#check(change, EXPLOSION_FACTOR * this.#largestWeight);
  }

  #check(size: number, harmless?: number): void {
    try {
      this.#guard.checkStep(size, harmless);
    } catch (error) {
      if (!isFailure(error, 'TRAINING_DIVERGED')) throw error;
      this.#rejection = error;
    }
  }
}

function lowerMedian(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[(values.length - 1) >> 1];
}
