import { extentOf } from '../../../src/codecs/gaps.ts';
import { sumOf, withMatrices } from '../../../src/compute/simd/matrices.ts';
import type { Delta, Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import { CHUNK_VALUES, type LoopWeights } from '../loop-weights.ts';
import type { ModelTensor } from '../model-layout.ts';
import { blockChangeOf } from './block-change.ts';
import { BLOCK_ENTRIES, type Block, blocksOf } from './blocks.ts';
import { DampedSum, type SyncConditions, type SyncedBlock } from './damped-sum.ts';

interface BlockHistory extends Pick<SyncedBlock, 'steps' | 'holdsEdit'> {
  readonly isJump: boolean;
  /** Whether the block has never been synced. */
  readonly isFirst: boolean;
}

export interface Sync extends SyncConditions {
  /** A partition, or the whole model. */
  readonly range: Range;
  /** Returns what has happened to a block since its last sync. */
  readonly historyOf: (block: Range) => BlockHistory;
}

/** Decides what a loop's steps add to the residual. It assembles uploaded chunks into blocks for each tensor's `DampedSum`. */
export class LearningRule {
  readonly #layout: TensorLayout<ModelTensor>;
  readonly #weights: LoopWeights;
  readonly #tensors: readonly DampedSum[];
  /** Holds a block that spans several chunks. */
  readonly #staged: Float32Array;
  readonly #lookahead: Float32Array;
  /** For each tensor, the largest share in the last sync. */
  readonly #finalShares = new Map<number, number>();
  /** The setbacks in the range of the sync, or null if there are none. See `DampedSum.accumulate`. */
  #setback: Float32Array | null = null;
  #sync: Sync | null = null;
  /** The blocks of the sync that have not arrived in full, with the next one last. */
  #blocks: Block[] = [];

  constructor(layout: TensorLayout<ModelTensor>, weights: LoopWeights) {
    this.#layout = layout;
    this.#weights = weights;
    this.#tensors = layout.tensors.map((tensor) => new DampedSum(tensor));
    this.#staged = new Float32Array(Math.min(BLOCK_ENTRIES, layout.size));
    this.#lookahead = new Float32Array(Math.min(CHUNK_VALUES, layout.size));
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
    for (let block = this.#blocks.at(-1); block !== undefined && block.low < end; block = this.#blocks.at(-1)) {
      const { low, high } = block;
      const part = values.subarray(Math.max(0, low - offset), high - offset);
      const isWhole = part.length === high - low;
      if (!isWhole) this.#staged.set(part, Math.max(0, offset - low));
      if (high > end) return;
      this.#take(this.#blocks.pop()!, isWhole ? part : this.#staged.subarray(0, high - low));
    }
    if (this.#blocks.length === 0) for (const { rule } of this.#slices(this.#sync!.range)) rule.gradient = null;
  }

  /** Computes a chunk of the weights to train on next. */
  handOut(first: number, count: number): void {
    const at = first - (this.#sync?.range.low ?? 0);
    this.#weights.handOut(first, this.lookahead(first, count), this.#setback?.subarray(at, at + count) ?? null);
  }

  /** Returns the multiple of the residual that each weight of a chunk gets. The next call overwrites the result. */
  lookahead(first: number, count: number): Float32Array {
    const factors = this.#lookahead.subarray(0, count);
    for (const { rule, offset, low, high } of this.#slices({ low: first, high: first + count })) {
      const { lookahead, view } = rule;
      if (view.columns === 1) {
        factors.set(lookahead.subarray(low - offset, high - offset), low - first);
        continue;
      }
      for (let at = low, row = Math.floor((low - offset) / view.columns); at < high; ) {
        const factor = lookahead[row++]!;
        while (lookahead[row] === factor && offset + row * view.columns < high) row++;
        const end = Math.min(high, offset + row * view.columns);
        factors.fill(factor, at - first, end - first);
        at = end;
      }
    }
    return factors;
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

  /** After the last sync, returns the fraction of the replica's unpublished change to a tensor that the residual holds. */
  finalShareOf(tensor: number): number {
    return this.#finalShares.get(tensor) ?? 1;
  }

  #take(block: Block, values: Float32Array): void {
    const weights = this.#weights;
    if (!weights.isIdle(values, block.low)) withMatrices(() => this.#updateResidual(block, values));
    if (this.#sync!.finalOthers !== null) weights.keepLast(values, block.low);
  }

  #updateResidual(block: Block, values: Float32Array): void {
    const { low, columns } = block;
    const sync = this.#sync!;
    const tensor = tensorIndexAt(this.#layout, low);
    const change = blockChangeOf(this.#weights.handedOut(low, values.length), values, columns);
    if (!Number.isFinite(sumOf(change.energies))) this.#weights.reject(values, low);
    const { isJump, isFirst, ...history } = sync.historyOf(block);
    // A first change has nothing to be compared with. It may be a common edit, unless the others change only other rows.
    const isEdit = isJump || (isFirst && this.overlapOf(tensor) > 0);
    const synced = { ...block, ...history, ...change, isEdit, residual: this.#weights.residual(block) };
    if (sync.finalOthers === null) {
      const setback = this.#tensors[tensor]!.accumulate(synced, sync);
      if (setback !== null) this.#setback!.set(setback.values, low - sync.range.low);
      return;
    }
    const shares = this.#tensors[tensor]!.conclude(synced, sync);
    this.#finalShares.set(tensor, Math.max(this.#finalShares.get(tensor) ?? 0, sumOf(shares) / shares.length));
    if (!synced.holdsEdit) this.#weights.limitByQueued(block, (at) => shares[Math.floor((at - low) / columns)]!);
  }

  *#slices(range: Range): Generator<Range & { readonly rule: DampedSum; readonly offset: number }> {
    for (const { low, high, tensor } of tensorSlices(this.#layout, range))
      yield { low, high, offset: tensor.offset, rule: this.#tensors[tensorIndexAt(this.#layout, low)]! };
  }
}
