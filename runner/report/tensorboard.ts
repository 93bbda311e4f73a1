import type { Manifest } from '../../src/manifest.ts';
import type { EvaluationPoint, RunMetrics } from '../sinks/run-metrics.ts';
import { spread } from '../summary/summary.ts';
import { overPeers } from './over-peers.ts';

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

/**
 * Builds a TensorBoard event file with the median score and the total bytes sent. The step is the number of samples
 * that the swarm has trained on. Returns null if there were no evaluations.
 */
export function tensorBoardFile(
  { target }: Manifest,
  metrics: RunMetrics,
  startedAtMs: number,
): TensorBoardFile | null {
  const courses = metrics.peers.map(({ evaluations }) => evaluations.points).filter(({ length }) => length > 0);
  const median = (of: (point: EvaluationPoint) => number) =>
    overPeers(
      courses.map((points) => points.map((point) => ({ x: point.atMs, y: of(point) }))),
      (values) => spread(values)!.median,
    );
  const steps = median(({ swarmSamples }) => swarmSamples);
  const scores = median(({ score }) => score);
  const bytes = median(({ swarmBytesSent }) => swarmBytesSent);
  if (steps.length === 0) return null;
  const records = steps.map(({ x, y: step }, index) =>
    event(
      x / 1000,
      varint(2, Math.round(step)),
      bytesOf(5, value(target.metric, scores[index]!.y)),
      bytesOf(5, value('bytes_sent', bytes[index]!.y)),
    ),
  );
  const head = event(startedAtMs / 1000, bytesOf(3, Buffer.from(VERSION)));
  const name = `events.out.tfevents.${Math.floor(startedAtMs / 1000)}.murmuration`;
  return { name, content: Buffer.concat([head, ...records].map(record)) };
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
  return Buffer.concat([Buffer.from([(field << 3) | 2]), digits(content.length), content]);
}

function varint(field: number, number: number): Buffer {
  return Buffer.concat([Buffer.from([field << 3]), digits(number)]);
}

/** Encodes a protobuf varint: seven bits per byte, least significant first. */
function digits(number: number): Buffer {
  const found: number[] = [];
  for (let rest = number; rest >= 128; rest = Math.floor(rest / 128)) found.push((rest % 128) | 128);
  return Buffer.from([...found, Math.floor(number / 128 ** found.length)]);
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
