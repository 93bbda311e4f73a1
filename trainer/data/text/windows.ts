import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { type SampleCounts, usedSamples } from '../data-source.ts';
import type { Split } from '../dataset.ts';
import { unreadable } from '../read-file.ts';
import { evenSample } from '../sampling/even-sample.ts';
import type { LongPassage, Passage } from './passage.ts';
import type { Tokenizer } from './tokenizer.ts';

/**
 * The default limit on the training samples of a long text, which keeps the shuffled index below 512 MiB. Beyond it,
 * each sample starts at a random offset within its own stretch of the text.
 */
const MAX_TRAIN_WINDOWS = 2 ** 26;
/**
 * The default limit on test windows. With this many, the standard error of the loss is below its last printed digit.
 */
const MAX_TEST_WINDOWS = 4096;
/** The size of each piece that is sampled to measure the average token length. */
const MEASURED_BYTES = 2 ** 10;
/** Extra bytes to read per window, to make up for partial words at its ends. */
const SPARE_BYTES = 64;
/** The last tokens of a read may belong to a partial word, so a training window ends this many before. */
const SPARE_TOKENS = 8;
/** The maximum number of bytes that are read to fill one window. */
const MAX_READ_BYTES = 2 ** 20;

/** The options for cutting a text into windows. */
export interface WindowOptions {
  readonly tokenizer: Tokenizer;
  /** The context length in tokens. */
  readonly context: number;
  /** The split that the windows belong to. */
  readonly split: keyof SampleCounts;
  /** The requested number of windows. Null means all, up to `MAX_TRAIN_WINDOWS` or `MAX_TEST_WINDOWS`. */
  readonly requested: number | null;
  /** The path of the text, for error messages. */
  readonly place: string;
}

/**
 * Cuts a text into consecutive windows of `context` tokens, whose targets are the same tokens shifted by one. In
 * training, each window is moved by a random offset below its length, so that every position can start a window. If
 * fewer windows are used than fit, they are spread over the whole text.
 */
export function windowsOf(passage: Passage, options: WindowOptions): Split {
  return typeof passage === 'string' ? shortSplit(passage, options) : longSplit(passage, options);
}

function shortSplit(text: string, { tokenizer, context, split, requested, place }: WindowOptions): Split {
  const tokens = tokenizer.encode(text);
  const last = tokens.length - context - 1;
  if (last < 0) throw tooShort(tokens.length, context, place);
  const present = Math.floor(last / context) + 1;
  const count = countOf(split, requested, present, place);
  const taken = split === 'train' && count < present ? evenSample(present, count) : null;
  return splitOf(count, context, (index, draw) => {
    const start = context * (taken?.[index] ?? Math.floor((index * present) / count));
    const moved = draw === undefined ? 0 : (draw >>> 0) % Math.min(context, last - start + 1);
    return { tokens, start: start + moved };
  });
}

function longSplit(text: LongPassage, options: WindowOptions): Split {
  const { tokenizer, context, split, requested, place } = options;
  const bytesPerToken = measure(text, tokenizer);
  const present = Math.floor(text.size / bytesPerToken / context);
  const count = countOf(split, requested, present, place);
  // With `data.train`, a window stays in its place, so that the limit also bounds how much text is seen.
  const taken = split === 'train' && requested !== null ? evenSample(present, count) : null;
  const stretches = taken === null ? count : present;
  return splitOf(count, context, (index, draw = 0) => {
    const from = Math.floor((((taken?.[index] ?? index) + (draw >>> 0) / 2 ** 32) * text.size) / stretches);
    return windowAt(text, from, bytesPerToken, options);
  });
}

function countOf(split: keyof SampleCounts, requested: number | null, present: number, place: string): number {
  if (requested !== null) return usedSamples(split, requested, present, place);
  return Math.min(present, split === 'test' ? MAX_TEST_WINDOWS : MAX_TRAIN_WINDOWS);
}

/** A token sequence and the position at which a window starts in it. */
interface Found {
  readonly tokens: ArrayLike<number>;
  readonly start: number;
}

function splitOf(count: number, context: number, find: (index: number, draw?: number) => Found): Split {
  // Cache the last window, because its inputs and its targets are read in consecutive calls.
  let latest: { index: number; draw: number | undefined; found: Found } | null = null;
  const write = (shift: 0 | 1) => (index: number, into: Float32Array, offset: number, draw?: number) => {
    if (latest === null || latest.index !== index || latest.draw !== draw) {
      latest = { index, draw, found: find(index, draw) };
    }
    const { tokens, start } = latest.found;
    for (let at = 0; at < context; at++) into[offset + at] = tokens[start + shift + at]!;
  };
  return { count, labels: null, isText: true, read: write(0), readTargets: write(1) };
}

/** Returns the average number of bytes per token in a text. */
function measure(text: LongPassage, tokenizer: Tokenizer): number {
  let tokens = 0;
  let pieces = 0;
  for (const piece of text.samples(MEASURED_BYTES)) {
    tokens += tokenizer.encode(piece).length;
    pieces++;
  }
  return (pieces * MEASURED_BYTES) / Math.max(1, tokens);
}

/**
 * Returns the window that starts at byte `start`, or earlier if the text would end within the window. A test window
 * moves on to the next word. A training window does not, because it would miss the ends of paragraphs without spaces.
 */
function windowAt(text: LongPassage, start: number, bytesPerToken: number, options: WindowOptions): Found {
  const { tokenizer, place, split } = options;
  const count = options.context + 1;
  const isByWord = tokenizer.joinsCharacters && split === 'test';
  const hasMargins = tokenizer.joinsCharacters && split === 'train';
  let from = start;
  for (let bytes = Math.ceil(1.25 * count * bytesPerToken) + SPARE_BYTES; bytes <= MAX_READ_BYTES; bytes *= 2) {
    const to = Math.min(from + bytes, text.size);
    const first = hasMargins ? Math.max(0, from - SPARE_BYTES) : from;
    const read = text.read(first, to);
    const tokens = tokenizer.encode(isByWord ? wholeWords(read) : read);
    const skipped = hasMargins ? tokenizer.encode(text.read(first, from)).length : 0;
    const spare = hasMargins && to < text.size ? SPARE_TOKENS : 0;
    const isLast = split === 'train' && from < start;
    if (tokens.length >= skipped + count + spare) return { tokens, start: isLast ? tokens.length - count : skipped };
    if (to === text.size) from = Math.max(0, text.size - 2 * bytes);
  }
  const problem = `the next megabyte of text has fewer than ${count} tokens`;
  const hint = 'remove that part of the text';
  throw unreadable(place, `byte ${from}`, problem, hint);
}

/** Trims the partial words at both ends. The leading space is kept, because tokenizers attach it to the next word. */
function wholeWords(text: string): string {
  const cut = text.slice(text.search(/\S\s/) + 1, text.search(/\s\S*$/) >>> 0);
  return cut === '' ? text : cut;
}

function tooShort(tokens: number, context: number, place: string): MurmurError {
  return configError(
    'data.context',
    `one sample needs ${context + 1} tokens, but a split of ${place} has only ${tokens}`,
    'use more text, or a smaller context',
  );
}
