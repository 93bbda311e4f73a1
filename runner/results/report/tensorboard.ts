import { leb128 } from '../../../src/support/bytes.ts';
import type { EvaluationPoint } from '../../events/run-metrics.ts';
import { medianCurve } from './score-curves.ts';

/** The CRC32C (Castagnoli) polynomial, bit-reversed. */
const POLYNOMIAL = 0x82f63b78;
const VERSION = 'brain.Event:2';

const table = Uint32Array.from({ length: 256 }, (_, byte) => {
  let remainder = byte;
  for (let bit = 0; bit < 8; bit++) remainder = (remainder >>> 1) ^ (remainder & 1 ? POLYNOMIAL : 0);
  return remainder;
});

export interface TensorBoardFile {
  readonly name: string;
  readonly content: Uint8Array;
}

/** The curves of one score, with one list of points per peer. */
export interface Scalars {
  readonly curves: readonly (readonly EvaluationPoint[])[];
  readonly scoreTag: string;
  /** The tag under which the swarm's bytes are written at the same steps, if any. */
  readonly bytesTag: string | null;
}

/**
 * Builds a TensorBoard event file with the median of each score across peers. The step is the number of samples that the swarm
 * has trained on. Returns null if there are no scores.
 */
export function tensorBoardFile(scalars: readonly Scalars[], startedAtMs: number): TensorBoardFile | null {
  const records = scalars.flatMap(medianEvents);
  if (records.length === 0) return null;
  const head = event(startedAtMs / 1000, bytesOf(3, Buffer.from(VERSION)));
  const name = `events.out.tfevents.${Math.floor(startedAtMs / 1000)}.murmuration`;
  return { name, content: Buffer.concat([head, ...records].map(record)) };
}

function medianEvents({ curves, scoreTag, bytesTag }: Scalars): Buffer[] {
  const scored = curves.filter(({ length }) => length > 0);
  const median = (of: (point: EvaluationPoint) => number) =>
    medianCurve(scored.map((points) => points.map((point) => ({ x: point.atMs, y: of(point) }))));
  const [scores, bytes] = [median(({ score }) => score), median(({ swarmBytesSent }) => swarmBytesSent)];
  // TensorBoard discards the points after a step that goes back. The median does that when a slower peer joins it, and the
  // swarm's count after a crash. The latest point of the highest step so far is kept.
  const byStep = new Map<number, Buffer>();
  let step = 0;
  for (const [k, { x: atMs, y: samples }] of median(({ swarmSamples }) => swarmSamples).entries()) {
    step = Math.max(step, Math.round(samples));
    const values = [value(scoreTag, scores[k]!.y), ...(bytesTag === null ? [] : [value(bytesTag, bytes[k]!.y)])];
    byStep.set(step, event(atMs / 1000, varint(2, step), ...values.map((each) => bytesOf(5, each))));
  }
  return [...byStep.values()];
}

/** Encodes a TensorFlow `Event` message from a wall time and already encoded fields. */
function event(seconds: number, ...fields: readonly Buffer[]): Buffer {
  const time = Buffer.alloc(9);
  time[0] = (1 << 3) | 1;
  time.writeDoubleLE(seconds, 1);
  return Buffer.concat([time, ...fields]);
}

/** Encodes a TensorFlow `Summary` message with one scalar. */
function value(tag: string, number: number): Buffer {
  const simple = Buffer.alloc(5);
  simple[0] = (2 << 3) | 5;
  simple.writeFloatLE(number, 1);
  return bytesOf(1, Buffer.concat([bytesOf(1, Buffer.from(tag)), simple]));
}

function bytesOf(field: number, content: Buffer): Buffer {
  return Buffer.concat([Buffer.from([(field << 3) | 2, ...leb128(content.length)]), content]);
}

function varint(field: number, number: number): Buffer {
  return Buffer.from([field << 3, ...leb128(number)]);
}

/** Encodes a TFRecord: length, length checksum, content, content checksum. */
function record(content: Buffer): Buffer {
  const length = Buffer.alloc(8);
  length.writeUInt32LE(content.length);
  return Buffer.concat([length, checksum(length), content, checksum(content)]);
}

/** Computes the masked CRC32C that TFRecord files use. */
function checksum(bytes: Buffer): Buffer {
  let remainder = 0xffffffff;
  for (const byte of bytes) remainder = (remainder >>> 8) ^ table[(remainder ^ byte) & 255]!;
  const sum = ~remainder >>> 0;
  const masked = Buffer.alloc(4);
  masked.writeUInt32LE((((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0);
  return masked;
}
