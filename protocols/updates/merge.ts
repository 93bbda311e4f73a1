import { fixedPointValuesCodec, writeValues } from '../../src/codecs/fixed-point-values.ts';
import type { Delta } from '../../src/sum/delta.ts';
import { MAX_MAGNITUDE } from '../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import type { LogEntry } from '../../src/sum/update-log.ts';
import { isFailure } from '../../src/support/errors.ts';
import { maxFrameBytes } from './constants.ts';
import { decodeFrame, decodeUpdate, encodeFrame, type Frame } from './frame.ts';

/** The source's state needed to merge frames. */
export interface MergeContext {
  readonly layout: TensorLayout;
  readonly unit: number;
  readonly nowMs: number;
}

/**
 * Merges consecutive updates of one origin into a single update with the same total effect (see docs/algorithm.md). The
 * merged frame carries the last frame's fingerprint, if any.
 *
 * Returns null if merging saves no bytes, if an update is dense or signed, or if a sum exceeds `MAX_MAGNITUDE`.
 */
export function mergeUpdates(entries: readonly LogEntry[], context: MergeContext): LogEntry | null {
  const { layout, unit } = context;
  const sums = new Float64Array(layout.size);
  const frames: Frame[] = [];
  for (const { bytes } of entries) {
    const frame = readFrame(bytes, context);
    if (frame === null || frame.signature !== null) return null;
    const { positions, values } = decodeUpdate(frame, layout, unit);
    if (positions === null) return null;
    for (let i = 0; i < values.length; i++) sums[positions[i]!]! += values[i]!;
    frames.push(frame);
  }
  const sum = sparse(sums);
  if (sum === null) return null;
  const bytes = encodeFrame(mergedFrame(frames, sum, layout.size));
  const parts = entries.reduce((total, entry) => total + entry.bytes.length, 0);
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

/** Converts dense sums to a sparse delta. Returns null if an entry exceeds `MAX_MAGNITUDE`. */
function sparse(sums: Float64Array): Delta | null {
  const count = sums.reduce((total, value) => total + (value === 0 ? 0 : 1), 0);
  const positions = new Uint32Array(count);
  const values = new Int32Array(count);
  for (let position = 0, i = 0; position < sums.length; position++) {
    const value = sums[position]!;
    if (value === 0) continue;
    if (Math.abs(value) > MAX_MAGNITUDE) return null;
    positions[i] = position;
    values[i++] = value;
  }
  return { positions, offset: 0, values };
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
