import type { Manifest } from '../../src/manifest.ts';
import type { EvaluationPoint, RunMetrics } from '../sinks/run-metrics.ts';
import { spread } from '../summary/summary.ts';
import { overPeers } from './over-peers.ts';

/** Castagnoli's polynomial, its bits reversed. */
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
 * A run's course as TensorBoard reads it, over the samples of the swarm: the median peer's score, and the bytes of all. Null where
 * nothing was evaluated.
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
  const [steps, scores, bytes] = [
    median(({ swarmSamples }) => swarmSamples),
    median(({ score }) => score),
    median(({ swarmBytesSent }) => swarmBytesSent),
  ];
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

/** TensorFlow's `Event`: when it was, and what else is told. */
function event(seconds: number, ...fields: readonly Buffer[]): Buffer {
  const time = Buffer.alloc(9);
  time[0] = (1 << 3) | 1;
  time.writeDoubleLE(seconds, 1);
  return Buffer.concat([time, ...fields]);
}

/** A `Summary` with one number. */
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

/** Seven bits a byte, the lowest first. */
function digits(number: number): Buffer {
  const found: number[] = [];
  for (let rest = number; rest >= 128; rest = Math.floor(rest / 128)) found.push((rest % 128) | 128);
  return Buffer.from([...found, Math.floor(number / 128 ** found.length)]);
}

/** A record of a file of TensorFlow: its length, the length's sum, the content, the content's sum. */
function record(content: Buffer): Buffer {
  const length = Buffer.alloc(8);
  length.writeUInt32LE(content.length);
  return Buffer.concat([length, checksum(length), content, checksum(content)]);
}

/** CRC32C, rotated and shifted, as TensorFlow masks it. */
function checksum(bytes: Buffer): Buffer {
  let remainder = 0xffffffff;
  for (const byte of bytes) remainder = (remainder >>> 8) ^ table[(remainder ^ byte) & 255]!;
  const sum = ~remainder >>> 0;
  const masked = Buffer.alloc(4);
  masked.writeUInt32LE((((sum >>> 15) | (sum << 17)) + 0xa282ead8) >>> 0);
  return masked;
}
