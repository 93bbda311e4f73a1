import { extentOf } from '../../../src/codecs/gaps.ts';
import { sumOf } from '../../../src/compute/simd/matrices.ts';
import { withWorkspace } from '../../../src/compute/simd/workspace.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { LoopWeights } from '../loop-weights.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import { BlockChange } from './block-change.ts';
import { type Block, blocksOf } from './blocks.ts';
import { DampedSum, type SyncConditions, type SyncedBlock } from './damped-sum.ts';

interface BlockHistory extends Pick<SyncedBlock, 'steps' | 'holdsEdit'> {
  readonly isJump: boolean;
  /** Whether the block has never been synced. */
  readonly isFirst: boolean;
}

export interface Sync extends SyncConditions {
  /** A partition, or the whole model. */
  readonly range: Range;
  /** See `ReplicaSchedule.trainsAlone`. */
  readonly trainsAlone: boolean;
  /** Returns what has happened to a block since its last sync. */
  readonly historyOf: (block: Range) => BlockHistory;
}

/** Decides what a loop's steps add to the residual. It assembles uploaded chunks into blocks for each tensor's `DampedSum`. */
export class LearningRule {
  readonly #layout: TensorLayout<SyncedTensor>;
  readonly #weights: LoopWeights;
  readonly #tensors: readonly DampedSum[];
  readonly #change: BlockChange;
  /** For each tensor, the largest share in the last sync. */
  readonly #finalShares = new Map<number, number>();
  /** The setbacks in the range of the sync, or null if there are none. See `DampedSum.accumulate`. */
  #setback: Float32Array | null = null;
  #energy = { tables: 0, total: 0 };
  #sync: Sync | null = null;
  /** The blocks of the sync that have not arrived in full, with the next one last. */
  #blocks: Block[] = [];

  constructor(layout: TensorLayout<SyncedTensor>, weights: LoopWeights) {
    this.#layout = layout;
    this.#weights = weights;
    this.#tensors = layout.tensors.map((tensor) => new DampedSum(tensor, weights.unit));
    this.#change = new BlockChange(weights, layout.size);
  }

  published(delta: Delta): void {
    for (const { rule } of this.#slices(extentOf(delta))) rule.sharing.recordUpdate('published', delta);
  }

  received(delta: Delta): void {
    for (const slice of this.#slices(extentOf(delta))) {
      slice.rule.sharing.recordUpdate('received', delta);
      slice.rule.agreement.received(delta, slice);
    }
  }

  /** Takes whole rows of the gradient of the tensor with this index, for the next upload. See `DampedSum.gradient`. */
  setGradient(tensor: number, rows: Float32Array): void {
    const rule = this.#tensors[tensor]!;
    rule.gradient = rows.length % rule.view.columns === 0 ? rows.slice() : null;
  }

  beginSync(sync: Sync): void {
    const slices = [...this.#slices(sync.range)];
    this.#sync = sync;
    const hasSetback = (sync.swing > 0 || sync.inFlight > 0) && sync.finalOthers === null;
    this.#setback = hasSetback ? new Float32Array(sync.range.high - sync.range.low) : null;
    this.#blocks = slices.flatMap((slice) => [...blocksOf(slice.rule.view, slice.offset, slice)]).reverse();
  }

  /** Takes the next chunk of the loop's weights. Throws TRAINING_DIVERGED if one is not finite. */
  upload(values: Float32Array, offset: number): void {
    const end = offset + values.length;
    while ((this.#blocks.at(-1)?.low ?? end) < end) {
      const block = this.#blocks.at(-1)!;
      const { low, high } = block;
      const part = values.subarray(Math.max(0, low - offset), high - offset);
      this.#change.add(block, part, Math.max(0, offset - low), this.#sync!.finalOthers !== null);
      if (high > end) return;
      this.#blocks.pop();
      if (!this.#change.isZero || this.#weights.hasResidual(block)) withWorkspace(() => this.#updateResidual(block));
    }
    if (this.#blocks.length === 0) for (const { rule } of this.#slices(this.#sync!.range)) rule.gradient = null;
  }

  /** Computes a chunk of the weights to train on next. */
  handOut(first: number, count: number): void {
    const at = first - (this.#sync?.range.low ?? 0);
    const range = { low: first, high: first + count };
    const slices = Array.from(this.#slices(range), ({ rule, offset, low, high }) => ({
      low,
      high,
      lookahead: { factors: rule.lookahead, columns: rule.view.columns, first: low - offset },
    }));
    this.#weights.handOut(range, slices, this.#setback?.subarray(at, at + count) ?? null);
  }

  /** Returns the multiple of the residual that a weight gets. */
  lookaheadAt(position: number): number {
    const tensor = tensorIndexAt(this.#layout, position);
    const { lookahead, view } = this.#tensors[tensor]!;
    return lookahead[Math.floor((position - this.#layout.tensors[tensor]!.offset) / view.columns)]!;
  }

  /** See `RowSharing.overlap`. */
  overlapOf(tensor: number): number {
    return this.#tensors[tensor]!.sharing.overlap;
  }

  /** Whether all peers train the tensor at a position, and it is no sparse table. */
  isCommon(position: number): boolean {
    const { isTable, sharing } = this.#tensors[tensorIndexAt(this.#layout, position)]!;
    return !isTable && sharing.overlap === 1;
  }

  /** Whether most of the energy since the last call of `takeEnergy` was in sparse tables. */
  get trainsTables(): boolean {
    return this.#energy.tables > this.#energy.total / 2;
  }

  /** Returns the energy of the changes since the last call. */
  takeEnergy(): number {
    const { total } = this.#energy;
    this.#energy = { tables: 0, total: 0 };
    return total;
  }

  /** After the last sync, returns the fraction of the replica's unpublished change to a tensor that the residual holds. */
  finalShareOf(tensor: number): number {
    return this.#finalShares.get(tensor) ?? 1;
  }

  #updateResidual(block: Block): void {
    const { low, columns } = block;
    const sync = this.#sync!;
    const tensor = tensorIndexAt(this.#layout, low);
    const change = this.#change.result(block);
    const { isJump, isFirst, ...history } = sync.historyOf(block);
    // A first change has nothing to be compared with. It may be a common edit, unless the others change only other rows.
    const isEdit = isJump || (isFirst && this.overlapOf(tensor) > 0);
    const synced = { ...block, ...history, ...change, isEdit, residual: this.#weights.residual(block) };
    if (sync.finalOthers === null || sync.trainsAlone) {
      const rule = this.#tensors[tensor]!;
      if (sync.trainsAlone) rule.keepAll(synced);
      const setback = sync.trainsAlone ? null : rule.accumulate(synced, sync);
      const energy = sumOf(change.energies);
      this.#energy.total += energy;
      if (rule.isTable && !rule.view.isVector) this.#energy.tables += energy;
      if (setback !== null) this.#setback!.set(setback.values, low - sync.range.low);
      return;
    }
    // The shares of an edit must add up to 1, even if the other peers have long stopped taking steps.
    const ending = isJump ? { ...sync, finalOthers: sync.members - 1 } : sync;
    const shares = this.#tensors[tensor]!.conclude(synced, ending);
    this.#finalShares.set(tensor, Math.max(this.#finalShares.get(tensor) ?? 0, sumOf(shares) / shares.length));
    if (!synced.holdsEdit) this.#weights.limitByQueued(block, (at) => shares[Math.floor((at - low) / columns)]!);
  }

  *#slices(range: Range): Generator<Range & { readonly rule: DampedSum; readonly offset: number }> {
    for (const { low, high, tensor } of tensorSlices(this.#layout, range))
      yield { low, high, offset: tensor.offset, rule: this.#tensors[tensorIndexAt(this.#layout, low)]! };
  }
}
