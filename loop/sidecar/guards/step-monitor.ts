import { UpdateGuard } from '../../../peer/accumulator/guards/update-guard.ts';
import type { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import type { ChunkChange } from '../../../peer/accumulator/vectors/chunk-change.ts';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import type { Member } from '../../../peer/membership/member.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { isFailure, MurmurError } from '../../../src/support/errors.ts';
import { MovingMedian } from '../../../src/support/moving-median.ts';
import { FinishedSite } from './finished-site.ts';
import type { RestartedLoop } from './restarted-loop.ts';

/** Steps that are this many times as large as another peer's come from another learning rate, not from other data. */
const MISMATCH_FACTOR = 40;
/** A peer's step size is the median over this many syncs. A late joiner is checked for as long. */
const RECENT_SYNCS = 5;
/**
 * A peer never announces less than this fraction of its largest step size so far. One bad batch can freeze Adam for
 * thousands of steps, and a healthy joiner must not be scaled down to match.
 */
const MIN_SHARE_OF_PEAK = 0.01;
/** Peers further apart than this may be in different phases of their schedule, so their steps are not compared. */
const NEARBY = { share: 0.1, steps: 32 };
/**
 * A client that cannot measure single steps may have edited the weights. Pruning them or loading a checkpoint hardly
 * raises their norm, so a spike counts as a bad step only if it does so by this factor.
 */
const GROWTH_FACTOR = 1.5;
/** Tensors that start at zero count as having this root mean square. */
const MIN_WEIGHT_SCALE = 0.05;
/** If the first partition shows no step, steps are assumed to be at most this fraction of the weights until one is seen. */
const ASSUMED_STEP_SHARE = 0.1;
/** No learning rate justifies a sudden step of this multiple of the weights. */
const RUINOUS_STEP = 6;

/** Keeps the steps of an own loop from ruining the swarm's model. */
export class StepMonitor {
  /** Whether this peer joined a swarm that had trained already, and so defers to the step size of the others. */
  isLate = false;
  /** Set if the loop may be repeating its epochs. */
  restarted: RestartedLoop | null = null;
  readonly finishedSite: FinishedSite;
  readonly #node: SwarmNode;
  /** Measured steps are relative to the weights and the others are absolute, so each kind is compared with its own. */
  readonly #guards: { readonly measured: UpdateGuard; readonly unmeasured: UpdateGuard };
  /** The largest optimizer step of the current sync, or null if the client cannot measure it. */
  #measured: number | null = null;
  #rejection: MurmurError | null = null;
  /** Whether the rejected steps have been taken out of one partition only, so that the next sync has to drop the rest. */
  #isRejectionPartial = false;
  /** Whether the previous sync was discarded. A spike is then its momentum, and no edit. */
  #followsRejection = false;
  /** Whether any sync has covered only a part of the model. */
  #hasStreamed = false;
  /** The factor by which the steps of the current sync are scaled down. */
  #scale = 1;
  #isScaling = false;
  /** Whether a peer that began with the others has compared its steps with theirs. */
  #hasCompared = false;

  /** For each chunk, by its offset and length, the root mean square before the last sync that was not a spike. */
  readonly #calmNorms = new Map<string, number>();
  /** The measured steps of the latest syncs that were not discarded. */
  readonly #recent = new MovingMedian(RECENT_SYNCS);
  /** The typical size of the measured steps, for the status message. Null during the first syncs. */
  stepSize: number | null = null;
  #peakSize = 0;
  #smallestSize = Number.POSITIVE_INFINITY;
  readonly #compared = new Set<PeerName>();

  constructor(node: SwarmNode, accumulator: Accumulator) {
    this.#node = node;
    this.finishedSite = new FinishedSite(node);
    this.#guards = { measured: new UpdateGuard(accumulator, null), unmeasured: new UpdateGuard(accumulator, null) };
  }

  /** Whether the client does not measure its steps, and no upload has shown one yet. */
  get lacksBaseline(): boolean {
    return this.#measured === null && !this.#guards.unmeasured.hasSeenStep;
  }

  /**
   * @param measured The largest optimizer step since the last sync. See `relativeStep`.
   * @param growth See `RateGrowth.take`.
   */
  beginSync(measured: number | null, growth: number): void {
    if ((measured ?? 0) < RUINOUS_STEP) for (const guard of Object.values(this.#guards)) guard.expectGrowth(growth);
    this.#measured = measured;
    this.#followsRejection = this.#rejection !== null;
    this.#rejection = this.#isRejectionPartial ? this.#rejection : null;
    if (measured !== null && this.#rejection === null) this.#check(measured);
    this.#scale = measured === null || this.#rejection !== null ? 1 : this.#scaleFor(measured);
    if (this.restarted !== null) this.#scale = Math.min(this.#scale, this.restarted.scaleFor(measured));
    if (this.finishedSite.isOver) this.#scale = 0;
  }

  /** Returns whether a chunk needs no correction. It was handed out `steps` steps ago. */
  accepts(chunk: ChunkChange, steps: number): boolean {
    if (this.#measured === null && steps > 0 && this.#rejection === null) this.#checkUnmeasured(chunk, steps);
    return this.#rejection === null && this.#scale === 1;
  }

  /** Takes the rejected part of the steps out of a chunk. */
  correct(chunk: ChunkChange): void {
    if (this.#rejection !== null) chunk.discard();
    else chunk.scale(this.#scale);
  }

  /** Returns whether the steps were discarded, and why unless that is known. Throws TRAINING_DIVERGED if that keeps happening. */
  endSync(isWholeModel: boolean): { isDiscarded: boolean; problem?: string } {
    const rejection = this.#rejection;
    const isCounted = this.#isRejectionPartial;
    this.#hasStreamed ||= !isWholeModel;
    this.#isRejectionPartial = rejection !== null && !isWholeModel;
    if (rejection === null) {
      this.#guard.accepted();
      this.#record((this.#measured ?? 0) * (this.restarted === null ? 1 : this.#scale));
      return { isDiscarded: false };
    }
    if (isCounted) return { isDiscarded: true };
    const { problem } = rejection.failure as { problem: string };
    if (this.#guard.rejected(rejection)) return { isDiscarded: true, problem };
    const field = `shard ${this.#node.shard.number}`;
    const hint = "check this peer's data for extreme values, or clip its gradients";
    throw new MurmurError({ code: 'TRAINING_DIVERGED', field, problem: `${problem}, and this keeps happening`, hint });
  }

  /**
   * Warns if a member's steps are far larger than this peer's. It compares them once, when both are first known. A late
   * joiner has not seen the larger steps of early training, on which the member's figure may rest.
   */
  compareWith(member: Member): void {
    const theirs = member.status?.loop?.stepSize ?? null;
    const { stepSize } = this;
    if (this.isLate || theirs === null || stepSize === null || this.#compared.has(member.name)) return;
    this.#compared.add(member.name);
    if (theirs > MISMATCH_FACTOR * stepSize && this.#isNearby(member))
      this.#node.reporter.largerSteps(member, theirs / stepSize);
  }

  get #guard(): UpdateGuard {
    return this.#measured === null ? this.#guards.unmeasured : this.#guards.measured;
  }

  #record(size: number): void {
    if (size === 0) return;
    this.#recent.add(size);
    this.#smallestSize = Math.min(this.#smallestSize, size);
    if (!this.#recent.isFull) return;
    const isFirst = this.stepSize === null;
    const median = this.#recent.value!;
    this.#peakSize = Math.max(this.#peakSize, median);
    this.stepSize = Math.max(median, MIN_SHARE_OF_PEAK * this.#peakSize);
    if (!isFirst) return;
    this.#node.announce();
    for (const member of this.#node.members.live()) this.compareWith(member);
  }

  #scaleFor(measured: number): number {
    const { members, reporter, shard } = this.#node;
    if (!this.#isScaling && !this.#isComparisonDue()) return 1;
    const others = members.live().filter((member) => this.#isScaling || this.#isNearby(member));
    const sizes = others.flatMap(({ status }) => status?.loop?.stepSize ?? []);
    const ratio = sizes.length === 0 ? 0 : measured / Math.max(...sizes);
    // The others may have announced their sizes during a warm-up that this peer has just ended.
    const leastRatio = this.isLate ? ratio : ratio * Math.min(1, this.#smallestSize / measured);
    // Once the learning rate is known to be wrong, the steps are scaled even if they happen to be smaller.
    if (this.#isScaling ? ratio <= 1 : !(leastRatio > MISMATCH_FACTOR)) return 1;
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

  /**
   * A late joiner compares its first steps with the swarm's. A peer that began with the others does so once, as soon as it
   * knows the step sizes of all, so that it never yields to a later joiner.
   */
  #isComparisonDue(): boolean {
    if (this.isLate) return this.stepSize === null;
    if (this.#hasCompared || this.stepSize === null) return false;
    this.#hasCompared = this.#node.members.everyLive(({ status }) => (status?.loop?.stepSize ?? null) !== null);
    return this.#hasCompared;
  }

  #isNearby({ status }: Member): boolean {
    const { own } = this.#node.metrics.swarm;
    return Math.abs((status?.samples ?? 0) - own) <= NEARBY.share * own + NEARBY.steps;
  }

  #checkUnmeasured(chunk: ChunkChange, steps: number): void {
    const { largest, rmsBefore, rmsAfter } = chunk.measure();
    const change = largest / steps;
    // Weights that are not finite end the loop with an error that names the tensor.
    if (!Number.isFinite(change)) return;
    const key = `${chunk.offset}+${chunk.length}`;
    const calm = (this.#guard.isSpike(change) ? this.#calmNorms.get(key) : undefined) ?? rmsBefore;
    this.#calmNorms.set(key, calm);
    const scale = Math.max(calm, MIN_WEIGHT_SCALE);
    const harmless = rmsAfter > GROWTH_FACTOR * scale || this.#followsRejection ? 0 : Number.POSITIVE_INFINITY;
    this.#check(change, harmless, this.#hasStreamed ? ASSUMED_STEP_SHARE * scale : change);
  }

  #check(size: number, harmless?: number, assumedPeak?: number): void {
    try {
      this.#guard.checkStep(size, harmless, assumedPeak);
    } catch (error) {
      if (!isFailure(error, 'TRAINING_DIVERGED')) throw error;
      this.#rejection = error;
    }
  }
}
