import { sliceContextOf } from '../../src/codecs/slices.ts';
import { decodeInSlice } from '../../src/codecs/update-codecs.ts';
import { MAX_PARTITIONS } from '../../src/config/swarm-config.ts';
import { type Delta, partitionRange } from '../../src/sum/delta.ts';
import type { Fingerprint } from '../../src/sum/fingerprint.ts';
import { isMagnitude } from '../../src/sum/fixed-point.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import { packTuple, unpackTuple } from '../flat-tuple.ts';
import { MAX_TENSORS } from '../tensors/messages.ts';
import { MAX_COUNT } from '../tuples.ts';
import { FRAME_VERSION, MAGNITUDES_PER_TENSOR, MAX_RESIDUAL_MS, maxFrameBytes, SIGNATURE_BYTES } from './constants.ts';

/** One published update, or several consecutive updates merged. The stream that carries it identifies the origin. */
export interface Frame {
  /** Sequence number preceding the first update in the frame. */
  readonly from: number;
  /** Sequence number of the last update in the frame: `from + 1` unless the frame is merged. */
  readonly to: number;
  /** Number of samples that the origin has trained on so far. */
  readonly samples: number;
  /** Publication time by the origin's clock, in whole milliseconds since the Unix epoch. */
  readonly publishedAtMs: number;
  /** Mean time that the values spent in the origin's residual before publication, in whole milliseconds. */
  readonly residualMs: number;
  /** Index of the slice that the frame updates, out of `partitions` near-equal slices of the parameter vector. */
  readonly partition: number;
  readonly partitions: number;
  /** ID of the codec that encoded the payload. */
  readonly code: number;
  /** Fixed-point magnitudes, one or two per updated tensor, in layout order. */
  readonly magnitudes: readonly number[];
  readonly payload: Uint8Array;
  /** Fingerprint of all updates that the origin has published up to `to`, or null if not included. */
  readonly fingerprint: Fingerprint | null;
  /** The origin's signature of the frame. Only used in untrusted swarms. */
  readonly signature: Uint8Array | null;
}

/** The receiver's state needed to decode a frame. */
export interface FrameContext {
  readonly layout: TensorLayout;
  /** The current time by the receiver's clock. */
  readonly nowMs: number;
}

/** Number of tuple fields without and with the two optional trailing fields. */
const MIN_FIELDS = 11;
const MAX_FIELDS = 13;

/** Encodes a frame. The result owns its buffer, so it can be transferred to another thread. */
export function encodeFrame(frame: Frame): Uint8Array {
  const { from, to, samples, publishedAtMs, residualMs, partition, partitions, code, magnitudes, payload } = frame;
  // Only the low 32 bits of the timestamp are sent.
  const publishedAt = Math.round(publishedAtMs) >>> 0;
  const residual = Math.min(Math.round(residualMs), MAX_RESIDUAL_MS);
  const span = to - from;
  const fields: unknown[] = [FRAME_VERSION, to, span, samples, publishedAt, residual, partition, partitions, code];
  fields.push(magnitudes, payload);
  if (frame.fingerprint !== null || frame.signature !== null) fields.push(frame.fingerprint);
  if (frame.signature !== null) fields.push(frame.signature);
  return packTuple(fields);
}

/**
 * Decodes a frame and validates every field except the payload, which `decodeUpdate` validates. The returned payload
 * and signature are views of `bytes`. Throws MESSAGE_INVALID.
 */
export function decodeFrame(bytes: Uint8Array, { layout, nowMs }: FrameContext): Frame {
  if (bytes.length > maxFrameBytes(layout)) throw invalid('length', 'exceeds the maximum frame size for this model');
  const maxMagnitudes = MAGNITUDES_PER_TENSOR * layout.tensors.length;
  // Token limit: the tuple, its fields, the magnitudes, and the two halves of the fingerprint.
  const fields = unpackTuple(bytes, 1 + MAX_FIELDS + maxMagnitudes + 2);
  if (fields === null) throw invalid('form', 'is not a valid msgpack tuple');
  if (fields[0] !== FRAME_VERSION) throw invalid('version', 'is not supported');
  if (fields.length < MIN_FIELDS || fields.length > MAX_FIELDS) throw invalid('form', 'has the wrong number of fields');

  const to = integer('to', fields[1], 1, MAX_COUNT);
  const span = integer('span', fields[2], 1, to);
  const publishedAt = integer('publishedAtMs', fields[4], 0, 2 ** 32 - 1);
  const partitions = integer('partitions', fields[7], 1, MAX_PARTITIONS);
  return {
    from: to - span,
    to,
    samples: integer('samples', fields[3], 0, MAX_COUNT),
    publishedAtMs: unwrapNear(publishedAt, nowMs),
    residualMs: integer('residualMs', fields[5], 0, MAX_RESIDUAL_MS),
    partition: integer('partition', fields[6], 0, partitions - 1),
    partitions,
    code: integer('code', fields[8], 0, 255),
    magnitudes: magnitudesOf(fields[9], maxMagnitudes),
    payload: bytesOf('payload', fields[10]),
    fingerprint: fingerprintOf(fields[11] ?? null),
    signature: signatureOf(fields[12] ?? null),
  };
}

/** Returns the sequence numbers of a frame without knowing the model, as a relay has to. Throws MESSAGE_INVALID. */
export function spanOf(bytes: Uint8Array): Pick<Frame, 'from' | 'to'> {
  const fields = unpackTuple(bytes, 1 + MAX_FIELDS + MAX_TENSORS + 2);
  if (fields?.[0] !== FRAME_VERSION) throw invalid('form', 'is not a frame of a supported version');
  const to = integer('to', fields[1], 1, MAX_COUNT);
  return { from: to - integer('span', fields[2], 1, to), to };
}

/** Returns the payload size of a frame produced by `encodeFrame`. */
export function payloadBytes(frame: Uint8Array): number {
  return (unpackTuple(frame, frame.length)![MIN_FIELDS - 1] as Uint8Array).length;
}

/** Decodes the delta that a frame adds to the shared sum. Throws MESSAGE_INVALID for a bad codec ID or payload. */
export function decodeUpdate(frame: Frame, layout: TensorLayout, unit: number): Delta {
  const range = partitionRange(frame.partition, frame.partitions, layout.size);
  return decodeInSlice(frame.code, frame, sliceContextOf(layout, range, unit));
}

function invalid(field: string, problem: string): MurmurError {
  return invalidMessage('frame', field, problem);
}

function integer(field: string, value: unknown, min: number, max: number): number {
  if (!Number.isInteger(value)) throw invalid(field, 'is not an integer');
  const number = value as number;
  if (number < min || number > max) throw invalid(field, `is not between ${min} and ${max}`);
  return number;
}

function bytesOf(field: string, value: unknown): Uint8Array {
  if (!(value instanceof Uint8Array)) throw invalid(field, 'is not a byte string');
  return value;
}

function magnitudesOf(value: unknown, limit: number): number[] {
  if (!Array.isArray(value)) throw invalid('magnitudes', 'are not a list');
  if (value.length > limit) throw invalid('magnitudes', 'are too many for the tensors in the model');
  if (!value.every(isMagnitude)) throw invalid('magnitudes', 'a magnitude is out of bounds');
  return value;
}

function fingerprintOf(value: unknown): Fingerprint | null {
  if (value === null) return null;
  if (!Array.isArray(value) || value.length !== 2) throw invalid('fingerprint', 'is not a pair');
  return [integer('fingerprint', value[0], 0, 2 ** 32 - 1), integer('fingerprint', value[1], 0, 2 ** 32 - 1)];
}

function signatureOf(value: unknown): Uint8Array | null {
  if (value === null) return null;
  const signature = bytesOf('signature', value);
  if (signature.length !== SIGNATURE_BYTES) throw invalid('signature', `is not ${SIGNATURE_BYTES} bytes long`);
  return signature;
}

/** Reconstructs a timestamp from its low 32 bits, assuming that it is within 24 days of `nowMs`. */
function unwrapNear(lowBits: number, nowMs: number): number {
  const now = Math.round(nowMs);
  return now + ((lowBits - now) | 0);
}
