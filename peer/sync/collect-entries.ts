import type { Job, JobPool } from '../../src/compute/job-pool.ts';
import { roundTo } from '../../src/compute/simd/elementwise.ts';
import { scaleAndAddEntries } from '../../src/compute/simd/scatter.ts';
import { allocate, withWorkspace } from '../../src/compute/simd/workspace.ts';
import type { Range } from '../../src/sum/delta.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { tensorIndexAt, tensorSlices } from '../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../src/support/sliced-task.ts';
import type { SyncedTensor } from './synced-tensor.ts';
import type { EntrySums, SparseUpdate, UpdateQueue } from './update-queue.ts';
import { partOf, releaseAll, sumEntries } from './update-queue.ts';

/** A job takes at least this many entries, if its tensor has them. */
const JOB_ENTRIES = 2 ** 16;

/** Consecutive entries of one tensor to add to the loop's weights. Their indices are distinct. */
export interface SparsePiece {
  /** The index of the tensor among the trainable ones. */
  readonly tensor: number;
  readonly count: number;
}

/** The entries that were collected. `next` is the position at which to go on, or null if all have fit. */
export interface Collected {
  readonly pieces: readonly SparsePiece[];
  readonly next: number | null;
}

export function entryCountOf({ pieces }: Collected): number {
  return pieces.reduce((sum, { count }) => sum + count, 0);
}

/** The weights of a tensor as they were handed out. */
export interface CollectTarget {
  readonly offset: number;
  readonly precision: SyncedTensor['precision'];
  readonly handedOut: Float32Array;
  readonly mask: Uint8Array | null;
  readonly unit: number;
}

/** Queued updates of one tensor by block, and the room for their sums. */
interface Group {
  readonly tensor: number;
  readonly blocks: SparseUpdate[][];
  readonly at: number;
  room: number;
}

export const collectJob: Job<CollectTarget & Pick<Group, 'blocks'> & { into: EntrySums }, number> = {
  name: 'collect',
  run({ blocks, into, ...target }) {
    let count = 0;
    for (const updates of blocks) count += sumEntries(updates, target.offset, partOf(into, count));
    withWorkspace(() => handOutEntries(partOf(into, 0, count), target));
    return count;
  },
};

export interface CollectSource {
  readonly queue: UpdateQueue;
  readonly layout: TensorLayout;
  readonly pool: JobPool;
  readonly targetOf: (tensor: number) => CollectTarget;
}

/** Moves as many queued entries of these ascending ranges as fit, and counts them as handed out. */
export function* collectEntries(
  source: CollectSource,
  ranges: readonly Range[],
  into: EntrySums,
): SlicedTask<Collected> {
  const { groups, next } = removeGroups(source, ranges, into.positions.length);
  const counts = new Map<number, number>();
  let total = 0;
  yield* source.pool.forEach(groups, collectJob, {
    prepare: ({ tensor, blocks, at, room }) => ({
      ...source.targetOf(tensor),
      blocks: blocks.map((updates) => updates.map(({ positions, offset, values }) => ({ positions, offset, values }))),
      into: partOf(into, at, at + room),
    }),
    conclude: (count, { tensor, blocks, at }) => {
      // Entries that several updates share leave a gap.
      if (total < at) for (const array of [into.positions, into.values]) array.copyWithin(total, at, at + count);
      if (count > 0) counts.set(tensor, (counts.get(tensor) ?? 0) + count);
      total += count;
      for (const updates of blocks) releaseAll(updates);
    },
  });
  return { pieces: Array.from(counts, ([tensor, count]) => ({ tensor, count })), next };
}

function removeGroups(
  { queue, layout }: CollectSource,
  ranges: readonly Range[],
  capacity: number,
): { groups: Group[]; next: number | null } {
  const groups: Group[] = [];
  let at = 0;
  for (const slice of ranges.flatMap((range) => [...tensorSlices(layout, range)])) {
    let group: Group | undefined;
    for (const part of queue.filledParts(slice)) {
      if (at + part.count > capacity) return { groups, next: part.low };
      const updates = queue.remove(part);
      if (group === undefined || group.room >= JOB_ENTRIES) {
        group = { tensor: tensorIndexAt(layout, slice.low), blocks: [], at, room: 0 };
        groups.push(group);
      }
      group.blocks.push(updates);
      group.room += part.count;
      at = group.at + group.room;
    }
  }
  return { groups, next: null };
}

/**
 * Turns the sums of a tensor's entries into changes, in place. Each change is a value of the tensor's precision, and is
 * added here as the loop will add it, so that rounding never counts as a step.
 */
function handOutEntries(
  { positions, values: changes }: EntrySums,
  { handedOut, precision, mask, unit }: CollectTarget,
): void {
  // A pruned weight is not zero if it was handed out in a dense phase.
  if (mask)
    for (let k = 0; k < changes.length; k++) if (handedOut[positions[k]!] === 0) changes[k]! *= mask[positions[k]!]!;
  if (precision !== 'bfloat16' && precision !== 'float16') {
    scaleAndAddEntries(handedOut, { positions, values: changes }, unit);
    return;
  }
  const weights = allocate(changes.length);
  for (let k = 0; k < changes.length; k++) {
    weights[k] = handedOut[positions[k]!]!;
    changes[k] = weights[k]! + unit * changes[k]!;
  }
  roundTo(precision, changes);
  for (let k = 0; k < changes.length; k++) changes[k]! -= weights[k]!;
  roundTo(precision, changes);
  for (let k = 0; k < changes.length; k++) weights[k]! += changes[k]!;
  roundTo(precision, weights);
  for (let k = 0; k < changes.length; k++) handedOut[positions[k]!] = weights[k]!;
}
