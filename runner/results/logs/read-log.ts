import { createReadStream } from 'node:fs';
import { basename } from 'node:path';
import { pipeline, Readable } from 'node:stream';
import { constants, createGunzip } from 'node:zlib';
import * as z from 'zod';
import { MAX_PEERS } from '../../../src/config/swarm-config.ts';
import { detectEncoding, ENCODING_HEAD_BYTES } from '../../../src/support/decode-text.ts';
import { countProgress } from '../../../src/support/progress.ts';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import { parseEvent } from '../../events/event-schema.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../../local/supervised-peer.ts';
import type { FileSample, LoggedEvent } from './event-sample.ts';

/** The prefix of every event that a peer prints. */
const EVENT_HEAD = '{"atMs":';
const EVENT_BEGINS = /(?=\{"atMs":)/;

const index = z.int().min(0).max(MAX_PEERS);
const runnerLine = <T extends string, S extends z.ZodRawShape>(type: T, shape: S) =>
  z.object({ peer: z.literal('runner'), type: z.literal(type), atMs: z.number(), ...shape });
const runnerLineSchema = z.discriminatedUnion('type', [
  runnerLine('run-started', { manifest: z.string() }),
  runnerLine('run-ended', {}),
  runnerLine('peer-started', {}),
  runnerLine('run-warning', { code: z.string().max(100), message: z.string() }),
  runnerLine('peer-exited', { index, code: z.number().nullable(), signal: z.string().max(100).nullable() }),
]);
const otherRunnerLineSchema = z.object({ peer: z.literal('runner'), type: z.string() });
const indexedSchema = z.object({ index });

/** An event that the runner wrote to a run's `events.jsonl`. */
export type RunnerLine = z.infer<typeof runnerLineSchema>;

/** Parses a runner event, or returns null for any other line. */
export function runnerLineIn(line: string): RunnerLine | null {
  return runnerLineSchema.safeParse(jsonIn(line)).data ?? null;
}

export interface Log {
  readonly file: string;
  readonly events: readonly LoggedEvent[];
  readonly runnerLines: readonly RunnerLine[];
  /** The number of lines that are not events. */
  readonly foreignLines: number;
  /** Whether the log has a truncated event, as happens if the writer is killed or the disk fills up. */
  readonly isCut: boolean;
}

/**
 * Streams the output of `murmur peer --json`, or a run's `events.jsonl`, into a sample. File system and gzip errors
 * propagate.
 */
export async function readLog(file: string, events: FileSample): Promise<Omit<Log, 'events'>> {
  const runnerLines: RunnerLine[] = [];
  let foreignLines = 0;
  let isOver = false;
  let isCut = false;
  const onLine = (line: string) => {
    if (line.trim() === '') return;
    const event = parseEvent(line);
    if (event !== null) {
      events.add({ event, index: line.startsWith(EVENT_HEAD) ? null : indexIn(line) }, line.length);
      return;
    }
    const value = jsonIn(line);
    const parsedLine = runnerLineSchema.safeParse(value).data;
    if (parsedLine !== undefined) runnerLines.push(parsedLine);
    else if (otherRunnerLineSchema.safeParse(value).success) return;
    else if (value !== null || !takeParts(line)) foreignLines++;
  };
  /**
   * Recovers events from a line that has a logger's prefix, or that holds several events because a killed peer never
   * finished its last line.
   */
  const takeParts = (line: string) => {
    const parts = line.slice(Math.max(0, line.indexOf(EVENT_HEAD))).split(EVENT_BEGINS);
    const parsed = parts.map(parseEvent);
    const found = parsed.filter((event) => event !== null);
    const isOpen = isOver && line.includes(EVENT_HEAD);
    if (found.length < parts.length && (found.length > 0 || isOpen)) isCut = true;
    for (const event of found) events.add({ event, index: null }, line.length / parts.length);
    return found.length > 0 || isOpen;
  };
  const lines = new LineSplitter(MAX_LINE_BYTES, onLine, () => {
    foreignLines++;
  });
  using progress = countProgress(`reading ${basename(file)}`, 'byte');
  for await (const chunk of textChunks(file)) {
    lines.push(chunk);
    progress.advance(chunk.length);
  }
  isOver = true;
  lines.end();
  return { file, runnerLines, foreignLines, isCut };
}

/** Returns the peer index in a line of `events.jsonl`, or null if it has none. */
export function indexIn(line: string): number | null {
  return indexedSchema.safeParse(jsonIn(line)).data?.index ?? null;
}

/** Parses a line of JSON, or returns null if it is invalid. */
export function jsonIn(line: string): unknown {
  return tryOrNull(() => JSON.parse(line));
}

/** Yields a text file as UTF-8 chunks. The file may be gzipped, be in UTF-16 or have a byte-order mark. */
async function* textChunks(file: string): AsyncGenerator<Buffer> {
  const saved = await peek(createReadStream(file));
  const plain = isGzip(saved.head) ? await peek(unzip(saved.all)) : saved;
  const decoder = new TextDecoder(detectEncoding(plain.head));
  for await (const chunk of plain.all) yield Buffer.from(decoder.decode(chunk, { stream: true }));
  yield Buffer.from(decoder.decode());
}

function isGzip([first, second]: Uint8Array): boolean {
  return first === 0x1f && second === 0x8b;
}

/** Decompresses a gzip stream. A truncated stream yields as much as can be decoded. */
function unzip(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  const gunzip = createGunzip({ finishFlush: constants.Z_SYNC_FLUSH });
  // The callback can ignore errors, because reading the returned stream throws them.
  return pipeline(Readable.from(chunks), gunzip, () => {});
}

/** Returns the first bytes of a stream without consuming them, because a pipe can be read only once. */
async function peek(
  chunks: AsyncIterable<Uint8Array>,
): Promise<{ readonly head: Uint8Array; readonly all: AsyncIterable<Uint8Array> }> {
  const rest = chunks[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (head.length < ENCODING_HEAD_BYTES) {
    const { value, done } = await rest.next();
    if (done) break;
    head = Buffer.concat([head, value]);
  }
  async function* all() {
    yield head;
    for (let next = await rest.next(); !next.done; next = await rest.next()) yield next.value;
  }
  return { head, all: all() };
}
