import { fixedPointValuesCodec, writeValues } from '../../src/codecs/fixed-point-values.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { MAX_MAGNITUDE } from '../../src/sum/fixed-point.ts';
import { sliceSizeOf, type TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { LogEntry } from '../../src/sum/update-log.ts';
import { isFailure } from '../../src/support/errors.ts';
import { MAX_MERGED_BYTES, maxFrameBytes } from './constants.ts';
import { decodeFrame, decodeUpdate, encodeFrame, type Frame } from './frame.ts';

/** The source's state needed to merge frames. */
export interface MergeContext {
  readonly layout: TensorLayout;
  readonly unit: number;
  readonly nowMs: number;
}

/**
 * Merges consecutive updates of one origin into a single update with the same total effect (see README.md). The
 * merged frame carries the last frame's fingerprint, if any.
 *
 * Returns null if merging saves no bytes, if the updates exceed `MAX_MERGED_BYTES`, if one is dense or signed, if a
 * sum exceeds `MAX_MAGNITUDE`, or if the model has several slices.
 */
export function mergeUpdates(entries: readonly LogEntry[], context: MergeContext): LogEntry | null {
  const { layout, unit } = context;
  const parts = entries.reduce((total, entry) => total + entry.bytes.length, 0);
  if (parts > MAX_MERGED_BYTES || layout.size > sliceSizeOf(layout)) return null;
  const frames: Frame[] = [];
  const deltas: Delta[] = [];
  for (const { bytes } of entries) {
    const frame = readFrame(bytes, context);
    if (frame === null || frame.signature !== null) return null;
    const delta = decodeUpdate(frame, layout, unit);
    if (delta.positions === null) return null;
    frames.push(frame);
    deltas.push(delta);
  }
  const sum = sumOf(deltas);
  if (sum === null) return null;
  const bytes = encodeFrame(mergedFrame(frames, sum, layout.size));
  if (bytes.length >= parts || bytes.length > maxFrameBytes(layout)) return null;
  const first = entries[0]!;
  const last = entries.at(-1)!;
  return { origin: last.origin, from: first.from, to: last.to, bytes };
}

/** Decodes a frame, or returns null if it is invalid. */
function readFrame(bytes: Uint8Array, context: MergeContext): Frame | null {
  try {
    return decodeFrame(bytes, context);
  } catch (error) {
    if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
    return null;
  }
}

/** Adds sparse deltas, in memory proportional to their entries. Returns null if a sum exceeds `MAX_MAGNITUDE`. */
function sumOf(deltas: readonly Delta[]): Delta | null {
  const sums = new Map<number, number>();
  for (const { positions, values } of deltas) {
    for (let i = 0; i < values.length; i++) sums.set(positions![i]!, (sums.get(positions![i]!) ?? 0) + values[i]!);
  }
  for (const [position, sum] of sums) {
    if (Math.abs(sum) > MAX_MAGNITUDE) return null;
    if (sum === 0) sums.delete(position);
  }
  const positions = Uint32Array.from(sums.keys()).sort();
  return { positions, offset: 0, values: Int32Array.from(positions, (position) => sums.get(position)!) };
}

/** Builds the merged frame. Its `residualMs` is the mean age of the frames' values when the last was published. */
function mergedFrame(frames: readonly Frame[], { positions, values }: Delta, size: number): Frame {
  const last = frames.at(-1)!;
  const waits = frames.map((frame) => frame.residualMs + Math.max(0, last.publishedAtMs - frame.publishedAtMs));
  return {
    ...last,
    from: frames[0]!.from,
    residualMs: waits.reduce((total, wait) => total + wait, 0) / waits.length,
    partition: 0,
    partitions: 1,
    code: fixedPointValuesCodec.id,
    magnitudes: [],
    payload: writeValues(positions!, values, { low: 0, high: size }),
  };
}
