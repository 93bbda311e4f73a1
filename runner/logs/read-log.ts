import * as z from 'zod';
import type { PeerEvent } from '../../peer/events/events.ts';
import { MAX_PEERS } from '../../src/swarm-config.ts';
import { parseEvent } from '../local/event-schema.ts';
import { LineSplitter } from '../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../local/peer-process.ts';
import { textChunks } from './text-chunks.ts';

/** How every event of a peer begins. */
const EVENT_HEAD = '{"atMs":';
const EVENT_BEGINS = /(?=\{"atMs":)/;

const index = z.int().min(0).max(MAX_PEERS);
const runnerLineSchema = z.discriminatedUnion('type', [
  z.object({ peer: z.literal('runner'), type: z.literal('run-started'), atMs: z.number(), manifest: z.string() }),
  z.object({ peer: z.literal('runner'), type: z.literal('run-ended'), atMs: z.number() }),
  z.object({
    peer: z.literal('runner'),
    type: z.literal('peer-exited'),
    atMs: z.number(),
    index,
    code: z.number().nullable(),
    signal: z.string().max(100).nullable(),
  }),
]);
const otherRunnerLineSchema = z.object({ peer: z.literal('runner'), type: z.string() });
const indexedSchema = z.object({ index });

/** What the runner says in the `events.jsonl` of a run's folder. */
export type RunnerLine = z.infer<typeof runnerLineSchema>;

/** Null where a line is something else. */
export function runnerLineIn(line: string): RunnerLine | null {
  return runnerLineSchema.safeParse(jsonIn(line)).data ?? null;
}

export interface LoggedEvent {
  readonly event: PeerEvent;
  /** The peer's place in the run, told in a run's folder only. */
  readonly index: number | null;
}

export interface Log {
  readonly file: string;
  readonly events: readonly LoggedEvent[];
  readonly runnerLines: readonly RunnerLine[];
  /** Lines that nobody of a run wrote. */
  readonly foreignLines: number;
  /** Whether an event in it is cut short: whoever wrote it was killed, or the disk was full. */
  readonly isCut: boolean;
}

/** Reads what a peer printed with `--json`, or a run's `events.jsonl`. Throws what the file system or gzip does. */
export async function readLog(file: string): Promise<Log> {
  const events: LoggedEvent[] = [];
  const runnerLines: RunnerLine[] = [];
  let foreignLines = 0;
  let isOver = false;
  let isCut = false;
  const onLine = (line: string) => {
    if (line.trim() === '') return;
    const event = parseEvent(line);
    if (event !== null) {
      events.push({ event, index: line.startsWith(EVENT_HEAD) ? null : indexIn(line) });
      return;
    }
    const value = jsonIn(line);
    const told = runnerLineSchema.safeParse(value).data;
    if (told !== undefined) runnerLines.push(told);
    else if (otherRunnerLineSchema.safeParse(value).success) return;
    else if (value !== null || !takeParts(line)) foreignLines++;
  };
  /** Events on a line with what its keeper put before it, or with others: who was killed has ended no line. */
  const takeParts = (line: string) => {
    const parts = line.slice(Math.max(0, line.indexOf(EVENT_HEAD))).split(EVENT_BEGINS);
    const parsed = parts.map(parseEvent);
    const found = parsed.filter((event) => event !== null);
    const isOpen = isOver && line.includes(EVENT_HEAD);
    if (found.length < parts.length && (found.length > 0 || isOpen)) isCut = true;
    events.push(...found.map((event) => ({ event, index: null })));
    return found.length > 0 || isOpen;
  };
  const lines = new LineSplitter(MAX_LINE_BYTES, onLine, () => {
    foreignLines++;
  });
  for await (const chunk of textChunks(file)) lines.push(chunk);
  isOver = true;
  lines.end();
  return { file, events, runnerLines, foreignLines, isCut };
}

/** The peer's place in the run, as a run's folder tells it. */
export function indexIn(line: string): number | null {
  return indexedSchema.safeParse(jsonIn(line)).data?.index ?? null;
}

function jsonIn(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return null;
  }
}
