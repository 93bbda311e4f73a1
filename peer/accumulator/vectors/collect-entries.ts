import { roundTo } from '../../../src/kernels/elementwise.ts';
import type { Job, JobPool } from '../../../src/kernels/job-pool.ts';
import { scaleAndAddEntries } from '../../../src/kernels/scatter.ts';
import { allocate, withWorkspace } from '../../../src/kernels/workspace.ts';
import type { Range } from '../../../src/sum/delta.ts';
import { type TensorLayout, tensorIndexAt, tensorSlices } from '../../../src/sum/tensor-layout.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import {
  type EntrySums,
  partOf,
  releaseAll,
  type SparseUpdate,
  sumEntries,
  type UpdateQueue,
} from '../update-queue.ts';

/** A tensor's queued entries are split into jobs of at least this many entries. The last job may have fewer. */
const JOB_ENTRIES = 2 ** 16;

/** Consecutive entries in the output of `collectEntries` that belong to one tensor. Their indices are distinct. */
export interface SparsePiece {
  /** The index of the tensor among the trainable ones. */
  readonly tensor: number;
  readonly count: number;
}

/**
 * The result of `collectEntries`. `next` is the position at which to resume, or null if all entries fit in the output.
 */
export interface Collected {
  readonly pieces: readonly SparsePiece[];
  readonly next: number | null;
}

/** The tensor that received entries are added to. `handedOut` is this peer's copy of the loop's weights. */
export interface CollectTarget {
  readonly offset: number;
  readonly precision: SyncedTensor['precision'];
  readonly handedOut: Float32Array;
  readonly mask: Uint8Array | null;
  readonly unit: number;
}

/**
 * The queued updates that one job sums. `blocks` has one list of updates per block of the `UpdateQueue`. The job writes
 * its sums to the `room` entries of the output that start at index `at`.
 */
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

/**
 * Moves the queued entries in `ranges` to `into`, until `into` is full. `ranges` must be in ascending order. The loop
 * then adds these entries to its weights. This function also adds them to `handedOut`, so that they are not mistaken
 * for training steps.
 */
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
      // Move this job's output down to close any gap before it. Entries at the same position are summed into one, so an
      // earlier job may not have filled its `room`.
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
 * Converts a tensor's fixed-point sums to weight changes, in place, and adds them to `handedOut`. Each change is
 * rounded to the tensor's precision, and is added exactly as the loop will add it. Rounding is therefore never mistaken
 * for a training step.
 */
function handOutEntries(
  { positions, values: changes }: EntrySums,
  { handedOut, precision, mask, unit }: CollectTarget,
): void {
  // Apply the pruning mask only to weights that are currently zero. While the loop trains the dense model, the weights
  // that the mask would prune need updates too.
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
