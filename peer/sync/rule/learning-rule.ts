import { extentOf } from '../../../src/codecs/gaps.ts';
import { Scratch } from '../../../src/kernels/job-pool.ts';
import { sumOf } from '../../../src/kernels/matrices.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { MeasuredDelta, RowGrid } from '../../accumulator/row-magnitudes.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';
import type { Destination } from '../../accumulator/vectors/hand-out.ts';
import type { ReplicaWeights } from '../../accumulator/vectors/replica-weights.ts';
import { type Accumulated, accumulateJob, type BlockHistory } from './accumulate-job.ts';
import { type Block, blocksOf, groupBlocks } from './blocks.ts';
import { DampedSum, type SyncConditions } from './damped-sum.ts';
import { MeasuredGain } from './measured-gain.ts';
import { createTensorState, type Measures, mergeMeasures } from './tensor-state.ts';

export interface Sync extends SyncConditions {
  /** The range to sync: a partition, or the whole model. */
  readonly range: Range;
  /** Returns what has happened to a block since its last sync. */
  readonly historyOf: (block: Range) => BlockHistory;
}

/** The blocks for one job. */
interface Group extends Range {
  readonly tensor: number;
  readonly blocks: readonly Block[];
  /** A copy of the tensor's measures from before the sync, so that jobs do not depend on each other. */
  readonly measures: Measures;
}

/**
 * Applies the learning rule, which decides what a loop's steps add to the residual. Splits each sync into jobs for the
 * thread pool, and keeps the state of every tensor.
 */
export class LearningRule {
  readonly #layout: TensorLayout<SyncedTensor>;
  readonly #weights: ReplicaWeights;
  readonly #tensors: readonly DampedSum[];
  readonly #gains: readonly MeasuredGain[];
  /** Buffers the chunks of the loop's weights until they cover one job per thread. */
  readonly #assembly: Scratch;
  readonly #shifts: Scratch;
  /** Maps a tensor's index to its row mask, if this sync skips some of its rows. In the mask, 1 marks a skipped row. */
  readonly #sparse = new Map<number, Float32Array>();
  /** The tensors whose measures a job has already updated in this sync. */
  readonly #measured = new Set<number>();
  /**
   * For each tensor, its share in the final sync: the maximum over its blocks of the mean row share. See `RowShares`.
   */
  readonly #finalShares = new Map<number, number>();
  /** For the synced range, what is subtracted from the loop's next weights only. See `DampedSum.shiftFactors`. */
  #shift: Float32Array | null = null;
  #energy = { tables: 0, total: 0 };
  #sync: Sync | null = null;
  /** The jobs of this sync that have not run yet. */
  #groups: Group[] = [];

  constructor(layout: TensorLayout<SyncedTensor>, weights: ReplicaWeights) {
    this.#layout = layout;
    this.#weights = weights;
    this.#tensors = layout.tensors.map(
      (tensor) => new DampedSum(tensor, weights.accumulator.unit, createTensorState(tensor, weights.pool)),
    );
    this.#gains = layout.tensors.map(() => new MeasuredGain());
    this.#assembly = new Scratch(weights.pool);
    this.#shifts = new Scratch(weights.pool);
  }

  gridsIn(range: Range): RowGrid[] {
    return this.#slices(range).map(({ rule }) => rule.view);
  }

  published(delta: MeasuredDelta): void {
    for (const [k, { rule }] of this.#slices(extentOf(delta)).entries())
      rule.sharing.recordUpdate('published', delta, delta.rows?.[k]);
  }

  received(delta: MeasuredDelta): void {
    for (const [k, slice] of this.#slices(extentOf(delta)).entries()) {
      slice.rule.sharing.recordUpdate('received', delta, delta.rows?.[k]);
      slice.rule.similarity.received(delta, slice);
    }
  }

  /**
   * Supplies whole rows of a tensor's gradient (Muon's momentum). The next sync computes its dominant directions from
   * these rows.
   */
  setGradient(tensor: number, rows: Float32Array): void {
    const rule = this.#tensors[tensor]!;
    rule.gradient = rows.length % rule.view.columns === 0 ? rows.slice() : null;
  }

  /**
   * Limits this sync to the given rows of a tensor, plus any row that lies only partly in the synced range. Call after
   * `beginSync`.
   */
  selectRows(tensor: number, rows: Int32Array): void {
    const { skipped, view } = this.#tensors[tensor]!;
    const { low, high } = this.#sync!.range;
    const first = Math.ceil(Math.max(0, low - view.low) / view.columns);
    this.#sparse.set(tensor, skipped.subarray(first, Math.floor((high - view.low) / view.columns)).fill(1));
    for (const row of rows) skipped[row] = 0;
  }

  /** Whether this sync covers only some rows of the tensor at a position. */
  readonly isSparseAt = (position: number): boolean => this.#sparse.has(tensorIndexAt(this.#layout, position));

  beginSync(sync: Sync): void {
    for (const skipped of this.#sparse.values()) skipped.fill(0);
    this.#sparse.clear();
    this.#sync = sync;
    const hasShift = (sync.oscillation > 0 || sync.inFlight > 0) && sync.finalOthers === null;
    this.#shift = hasShift ? this.#shifts.take(sync.range.high - sync.range.low) : null;
    this.#measured.clear();
    this.#groups = this.#slices(sync.range).flatMap(({ rule: { view, state }, tensor, ...range }) =>
      groupBlocks(blocksOf(view, range), view).map((blocks, index) => ({
        tensor,
        blocks,
        low: blocks[0]!.low,
        high: blocks.at(-1)!.high,
        measures: { ...state.measures, syncs: state.measures.syncs + index },
      })),
    );
  }

  /**
   * Takes the loop's weights for the synced range, all at once or in consecutive chunks, and adds their change to the
   * residual. Throws TRAINING_DIVERGED if a weight is not finite.
   */
  *upload(values: Float32Array, offset: number): SlicedTask {
    const groups = this.#groups;
    const end = offset + values.length;
    if (offset === groups[0]?.low && end === groups.at(-1)!.high) yield* this.#accumulate(groups.splice(0), values);
    while ((groups[0]?.low ?? end) < end) {
      const count = Math.min(groups.length, Math.max(1, this.#weights.pool.threads));
      const [low, high] = [groups[0]!.low, groups[count - 1]!.high];
      const assembly = this.#assembly.take(high - low);
      assembly.set(values.subarray(Math.max(0, low - offset), high - offset), Math.max(0, offset - low));
      if (high > end) return;
      yield* this.#accumulate(groups.splice(0, count), assembly);
    }
    if (groups.length > 0) return;
    for (const { rule, tensor, high } of this.#slices(this.#sync!.range)) {
      rule.gradient = null;
      if (high === rule.view.high) this.#gains[tensor]!.endPass(this.#sync!.effectivePeers);
    }
  }

  /** Computes the loop's next weights for a range, and writes them to `destination` if there is one. */
  handOut(range: Range, destination: Destination | null): SlicedTask {
    const lookaheadAt = (position: number) => {
      const { lookahead, skipped, view } = this.#ruleAt(position);
      return { factors: lookahead, skipped, columns: view.columns, first: position - view.low };
    };
    return this.#weights.handOut(
      range,
      { lookaheadAt, isSparseAt: this.isSparseAt, shiftOf: (part) => this.#shiftOf(part) },
      destination,
    );
  }

  /** Returns the lookahead at a position: the multiple of the residual that is added to the shared weight. */
  lookaheadAt(position: number): number {
    const { lookahead, view } = this.#ruleAt(position);
    return lookahead[Math.floor((position - view.low) / view.columns)]!;
  }

  /**
   * Returns the mean measured gain of the matrices, weighted by size. Sparse tables are excluded, and the result is
   * null if no matrix remains. The gain is taken before the adjustments for non-IID shards and Muon.
   */
  meanGain(): number | null {
    let [sum, entries] = [0, 0];
    for (const [index, { view, state }] of this.#tensors.entries()) {
      if (view.isVector || state.measures.isTable) continue;
      sum += (view.high - view.low) * this.#gains[index]!.of(this.#sync?.effectivePeers ?? 1);
      entries += view.high - view.low;
    }
    return entries === 0 ? null : sum / entries;
  }

  /** Returns how much the other peers update the rows that this peer trains, from 0 to 1. It is 0 for a sparse table. */
  overlapOf(tensor: number): number {
    const { isTable, overlap } = this.#tensors[tensor]!.state.measures;
    return isTable ? 0 : overlap;
  }

  /** Whether the tensor at a position is trained by all peers and is not a sparse table. */
  isCommon(position: number): boolean {
    const { isTable, overlap } = this.#ruleAt(position).state.measures;
    return !isTable && overlap === 1;
  }

  /** The tensors whose residual is mostly sampling noise, in directions in which the loss is flat. */
  get noisyRanges(): Range[] {
    return this.#tensors.flatMap(({ state, view }, k) =>
      state.measures.isIndependent && this.#gains[k]!.isFlat ? view : [],
    );
  }

  /** Whether most of the energy since the last call of `takeEnergy` was in sparse tables. */
  get trainsTables(): boolean {
    return this.#energy.tables > this.#energy.total / 2;
  }

  /** Returns the energy (squared norm) of the changes since the last call. */
  takeEnergy(): number {
    const { total } = this.#energy;
    this.#energy = { tables: 0, total: 0 };
    return total;
  }

  /** Returns the fraction of a tensor's unpublished change that the final sync has put in the residual. */
  finalShareOf(tensor: number): number {
    return this.#finalShares.get(tensor) ?? 1;
  }

  /** @param values The loop's weights for `groups`, which must be consecutive. */
  #accumulate(groups: readonly Group[], values: Float32Array): SlicedTask {
    const weights = this.#weights;
    const { historyOf, ...conditions } = this.#sync!;
    const valuesOf = ({ low, high }: Range) => values.subarray(low - groups[0]!.low, high - groups[0]!.low);
    return weights.pool.forEach(groups, accumulateJob, {
      prepare: (group) => ({
        tensor: this.#layout.tensors[group.tensor]!,
        unit: weights.accumulator.unit,
        state: { ...this.#tensors[group.tensor]!.state, measures: group.measures },
        gradient: this.#tensors[group.tensor]!.gradient,
        gain: this.#gains[group.tensor]!.of(conditions.effectivePeers),
        conditions,
        blocks: group.blocks.map((block) => ({ ...block, ...historyOf(block) })),
        weights: valuesOf(group),
        vectors: weights.viewsOf(group),
        shift: this.#shiftOf(group),
      }),
      conclude: (result, group) => {
        if (!result.isFinite) weights.reject(valuesOf(group), group.low);
        this.#record(group.tensor, result);
      },
    });
  }

  #record(tensor: number, { measures, energy, response, concluded }: Accumulated): void {
    if (measures === null) return;
    const kept = this.#tensors[tensor]!.state.measures;
    Object.assign(kept, this.#measured.has(tensor) ? mergeMeasures(kept, measures) : measures);
    this.#measured.add(tensor);
    this.#gains[tensor]!.response.along += response.along;
    this.#gains[tensor]!.response.energy += response.energy;
    this.#energy.total += energy.total;
    this.#energy.tables += energy.tables;
    for (const { block, shares } of concluded) {
      this.#finalShares.set(tensor, Math.max(this.#finalShares.get(tensor) ?? 0, sumOf(shares) / shares.length));
      if (!block.holdsEdit)
        this.#weights.limitByQueued(block, (at) => shares[Math.floor((at - block.low) / block.columns)]!);
    }
  }

  #ruleAt(position: number): DampedSum {
    return this.#tensors[tensorIndexAt(this.#layout, position)]!;
  }

  #shiftOf({ low, high }: Range): Float32Array | null {
    return this.#shift?.subarray(low - this.#sync!.range.low, high - this.#sync!.range.low) ?? null;
  }

  #slices(range: Range): (Range & { readonly rule: DampedSum; readonly tensor: number })[] {
    return Array.from(tensorSlices(this.#layout, range), ({ low, high }) => {
      const tensor = tensorIndexAt(this.#layout, low);
      return { low, high, tensor, rule: this.#tensors[tensor]! };
    });
  }
}
