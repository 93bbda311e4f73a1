import { MurmurError } from '../../support/errors.ts';
import { type SampleCounts, usedSamples } from '../data-source.ts';
import type { Split } from '../dataset.ts';
import type { LongPassage, Passage } from './passage.ts';
import type { Tokenizer } from './tokenizer.ts';

/** Places of a long text that samples begin at: each stands for the text up to the next, so that orders of them stay small. */
const MAX_PLACES = 2 ** 20;
/** Windows that a network is judged by where nobody says how many: the error of their mean loss is below that of its last digit. */
const MAX_TEST_WINDOWS = 4096;
/** Of each piece by which the length of tokens is measured. */
const MEASURED_BYTES = 2 ** 10;
/** Read beside what a window takes on average, for words that are cut at its ends. */
const SPARE_BYTES = 64;
/** No text goes on for so long without a token. */
const MAX_READ_BYTES = 2 ** 20;

/** What the windows of a text are made with. */
export interface WindowOptions {
  readonly tokenizer: Tokenizer;
  /** Tokens that a network sees at a time. */
  readonly context: number;
  /** Which samples these are. */
  readonly split: keyof SampleCounts;
  /** How many of them; null takes all, or as many as tell how good a network is. */
  readonly asked: number | null;
  /** Where the text is, as errors name it. */
  readonly place: string;
}

/**
 * Samples of `context` tokens, with the token behind each as what is right. They lie side by side. In training a random draw moves
 * a window by less than its length, so that it begins anywhere in time. Those to judge by are spread over the whole text where
 * there are fewer than fit.
 */
export function windowsOf(passage: Passage, options: WindowOptions): Split {
  return typeof passage === 'string' ? shortSplit(passage, options) : longSplit(passage, options);
}

function shortSplit(text: string, { tokenizer, context, split, asked, place }: WindowOptions): Split {
  const tokens = tokenizer.encode(text);
  const last = tokens.length - context - 1;
  if (last < 0) throw tooShort(tokens.length, context, place);
  const present = Math.floor(last / context) + 1;
  const count = countOf(split, asked, present, place);
  return splitOf(count, context, (index, draw) => {
    const start = context * (split === 'test' ? Math.floor((index * present) / count) : index);
    const moved = draw === undefined ? 0 : (draw >>> 0) % Math.min(context, last - start + 1);
    return { tokens, start: start + moved };
  });
}

function longSplit(text: LongPassage, options: WindowOptions): Split {
  const { tokenizer, context, split, asked, place } = options;
  const bytesPerToken = measure(text, tokenizer);
  const present = Math.floor(text.size / bytesPerToken / context);
  const count = countOf(split, asked, present, place);
  const counted = split === 'train' && asked !== null ? present : count;
  return splitOf(count, context, (index, draw = 0) => {
    const from = Math.floor(((index + (draw >>> 0) / 2 ** 32) * text.size) / counted);
    return { tokens: tokensAt(text, from, bytesPerToken, options), start: 0 };
  });
}

function countOf(split: keyof SampleCounts, asked: number | null, present: number, place: string): number {
  if (asked !== null) return usedSamples(split, asked, present, place);
  return Math.min(present, split === 'test' ? MAX_TEST_WINDOWS : MAX_PLACES);
}

/** Where the tokens of a sample begin in some others. */
interface Found {
  readonly tokens: ArrayLike<number>;
  readonly start: number;
}

function splitOf(count: number, context: number, find: (index: number, draw?: number) => Found): Split {
  // Inputs and targets are asked for one after the other.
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

/** Bytes that a token stands for in this text, on average. */
function measure(text: LongPassage, tokenizer: Tokenizer): number {
  let tokens = 0;
  let pieces = 0;
  for (const piece of text.pieces(MEASURED_BYTES)) {
    tokens += tokenizer.encode(piece).length;
    pieces++;
  }
  return (pieces * MEASURED_BYTES) / Math.max(1, tokens);
}

/** The tokens of a window that begins at byte `start`, or before it where the text ends too soon. */
function tokensAt(text: LongPassage, start: number, bytesPerToken: number, options: WindowOptions): ArrayLike<number> {
  const { tokenizer, place } = options;
  const count = options.context + 1;
  let from = start;
  for (let bytes = Math.ceil(1.25 * count * bytesPerToken) + SPARE_BYTES; bytes <= MAX_READ_BYTES; bytes *= 2) {
    const to = Math.min(from + bytes, text.size);
    const read = text.read(from, to);
    const tokens = tokenizer.encode(tokenizer.joinsCharacters ? wholeWords(read) : read);
    if (tokens.length >= count) return tokens;
    if (to === text.size) from = Math.max(0, text.size - 2 * bytes);
  }
  const problem = `has fewer than ${count} tokens in a megabyte`;
  throw new MurmurError({ code: 'DATA_CORRUPT', file: place, field: `byte ${from}`, problem, hint: 'leave it out' });
}

/** From the first end of a word to the last one: what tokenizers take the space before a word for belongs to it. */
function wholeWords(text: string): string {
  const cut = text.slice(text.search(/\S\s/) + 1, text.search(/\s\S*$/) >>> 0);
  return cut === '' ? text : cut;
}

function tooShort(tokens: number, context: number, place: string): MurmurError {
  return new MurmurError({
    code: 'CONFIG_INVALID',
    field: 'data.context',
    problem: `a sample takes ${context + 1} tokens, and of ${place} there are ${tokens}`,
    hint: 'use more text, or a smaller context',
  });
}
