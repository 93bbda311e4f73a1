import { printable } from '../../../src/support/printable.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import type { EvaluationPoint, RunMetrics } from '../../events/run-metrics.ts';
import { loggedNames, loggedPoints } from '../summary/logged-values.ts';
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
  return fileOf(
    medianEvents(courses, [
      [target.metric, scoreOf],
      ['bytes_sent', bytesSentOf],
    ]),
    startedAtMs,
  );
}

/**
 * Like `tensorBoardFile`, with the median of each value that a user's own training loop logged. The step is the number
 * of optimizer steps of all peers. Returns null if nothing was logged.
 */
export function loggedTensorBoardFile(metrics: RunMetrics, startedAtMs: number): TensorBoardFile | null {
  const records = loggedNames(metrics).flatMap((name, index) => {
    const courses = metrics.peers.map((peer) => loggedPoints(peer, name)).filter(({ length }) => length > 0);
    const traffic: Scalar[] = index === 0 ? [['murmuration/bytes_sent', bytesSentOf]] : [];
    return medianEvents(courses, [[printable(name), scoreOf], ...traffic]);
  });
  return fileOf(records, startedAtMs);
}

type Select = (point: EvaluationPoint) => number;
type Scalar = readonly [tag: string, of: Select];

const scoreOf: Select = ({ score }) => score;
const bytesSentOf: Select = ({ swarmBytesSent }) => swarmBytesSent;

/** Encodes the median of each scalar across peers, given one list of points per peer. */
function medianEvents(courses: readonly (readonly EvaluationPoint[])[], scalars: readonly Scalar[]): Buffer[] {
  const median = (of: Select) =>
    overPeers(
      courses.map((points) => points.map((point) => ({ x: point.atMs, y: of(point) }))),
      (values) => spread(values)!.median,
    );
  const curves = scalars.map(([tag, of]) => ({ tag, points: median(of) }));
  return median(({ swarmSamples }) => swarmSamples).map(({ x, y: step }, index) =>
    event(
      x / 1000,
      varint(2, Math.round(step)),
      ...curves.map(({ tag, points }) => bytesOf(5, value(tag, points[index]!.y))),
    ),
  );
}

function fileOf(records: readonly Buffer[], startedAtMs: number): TensorBoardFile | null {
  if (records.length === 0) return null;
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
