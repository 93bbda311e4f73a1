// Patches Hugging Face's JavaScript tokenizer so that it returns the same IDs as the Python library. The patches
// replace internal methods, so run test/trainer/data/text/tokenizer-json.test.ts when upgrading the library.
import type { Tokenizer } from '@huggingface/tokenizers';
import { withWordCache } from './word-cache.ts';

type Behavior = 'Removed' | 'Isolated' | 'MergedWithPrevious' | 'MergedWithNext' | 'Contiguous';

interface PreTokenizerConfig {
  readonly type: string;
  readonly pretokenizers?: readonly PreTokenizerConfig[];
  readonly behavior?: Behavior;
  readonly invert?: boolean;
  readonly individual_digits?: boolean;
  readonly replacement?: string;
  readonly split?: boolean;
  readonly add_prefix_space?: boolean;
}

interface NormalizerConfig {
  readonly type: string;
  readonly normalizers?: readonly NormalizerConfig[];
  readonly lowercase?: boolean;
  readonly handle_chinese_chars?: boolean;
  readonly content?: string;
}

/** The parts of a `tokenizer.json` that are read here. */
export interface TokenizerConfig {
  readonly normalizer: NormalizerConfig | null;
  readonly pre_tokenizer: PreTokenizerConfig | null;
  readonly model: {
    readonly type?: string;
    readonly unk_token?: string | null;
    readonly byte_fallback?: boolean;
    readonly continuing_subword_prefix?: string | null;
  };
}

interface Normalizer {
  readonly normalizers: readonly Normalizer[];
  readonly pattern: RegExp;
  normalize(text: string): string;
}

interface PreTokenizer {
  readonly tokenizers: readonly PreTokenizer[];
  pattern: RegExp;
  prepend_scheme: string;
  pre_tokenize(text: string | string[], options?: unknown): string[];
  pre_tokenize_text(text: string, options?: unknown): string[];
}

interface MergeNode {
  readonly token: string;
  readonly prev: MergeNode | null;
  readonly next: MergeNode;
  readonly bias: number;
  score: number;
}

interface Model {
  readonly tokens_to_ids: ReadonlyMap<string, number>;
  readonly bpe_ranks?: ReadonlyMap<string, number>;
  unk_token_id: number | undefined;
  continuing_subword_suffix: string | null;
  _call(words: string[]): string[];
  encode(words: string[]): string[];
  bpe(word: string): string[];
  add_node(queue: { push(node: MergeNode): void }, node: MergeNode): void;
}

interface Internals {
  readonly normalizer: Normalizer;
  readonly pre_tokenizer: PreTokenizer;
  readonly model: Model;
}

/** The equivalent of Rust's `\w`, which matches Unicode letters. JavaScript's `\w` matches only ASCII. */
const WORD = String.raw`\p{Alphabetic}\p{M}\p{Nd}\p{Pc}\p{Join_Control}`;
const WORDS = new RegExp(String.raw`[${WORD}]+|[^${WORD}\p{White_Space}]+`, 'gu');
/** The CJK ideographs beyond U+FFFF, as BERT lists them. */
const RARE_IDEOGRAPHS = /[\u{20000}-\u{2A6DF}\u{2A700}-\u{2B81F}\u{2B920}-\u{2CEAF}\u{2F800}-\u{2FA1F}]/gu;
const PUNCTUATION = /[\p{P}!-/:-@[-`{-~]/gu;

/** Corrects `tokenizer`, which was created from `config`, in place. */
export function correctTokenizer(tokenizer: Tokenizer, config: TokenizerConfig): void {
  const internals = tokenizer as unknown as Internals;
  if (config.normalizer !== null) correctNormalizer(internals.normalizer, config.normalizer);
  if (config.pre_tokenizer !== null) correctPreTokenizer(internals.pre_tokenizer, config.pre_tokenizer);
  correctModel(internals.model, config.model);
}

function correctNormalizer(target: Normalizer, config: NormalizerConfig): void {
  const runFirst = (prepare: (text: string) => string) => {
    const normalize = target.normalize.bind(target);
    target.normalize = (text) => normalize(prepare(text));
  };
  for (const [index, part] of (config.normalizers ?? []).entries()) correctNormalizer(target.normalizers[index]!, part);
  // Rust lowercases character by character, so it never writes a final sigma.
  if (config.type === 'Lowercase' || config.lowercase) runFirst((text) => text.replaceAll('Σ', 'σ'));
  if (config.handle_chinese_chars) runFirst((text) => text.replace(RARE_IDEOGRAPHS, ' $& '));
  // A dollar sign in the replacement is literal.
  if (config.type === 'Replace') target.normalize = (text) => text.replace(target.pattern, () => config.content ?? '');
}

function correctPreTokenizer(target: PreTokenizer, config: PreTokenizerConfig): void {
  const splitOn = (pattern: RegExp, behavior: Behavior, invert = false) => {
    target.pre_tokenize_text = (text) => split(text, pattern, behavior, invert);
  };
  switch (config.type) {
    case 'Sequence':
      for (const [index, part] of (config.pretokenizers ?? []).entries()) {
        correctPreTokenizer(target.tokenizers[index]!, part);
      }
      break;
    case 'Whitespace':
      splitOn(WORDS, 'Removed', true);
      break;
    case 'WhitespaceSplit':
      splitOn(/\p{White_Space}+/gu, 'Removed');
      break;
    case 'Digits':
      splitOn(/\p{N}/gu, config.individual_digits ? 'Isolated' : 'Contiguous');
      break;
    case 'Punctuation':
      splitOn(PUNCTUATION, config.behavior ?? 'Isolated');
      break;
    case 'Split':
      splitOn(target.pattern, config.behavior ?? 'Isolated', config.invert);
      break;
    case 'ByteLevel':
    case 'BertPreTokenizer': {
      // JavaScript's `\s` includes the byte order mark and lacks U+0085.
      const source = target.pattern.source.replaceAll('\\s', '\\p{White_Space}').replaceAll('\\S', '\\P{White_Space}');
      target.pattern = new RegExp(source, 'gu');
      if (config.type === 'BertPreTokenizer') splitOn(target.pattern, 'Removed', true);
      break;
    }
    case 'Metaspace':
      correctMetaspace(target, config);
  }
}

function correctMetaspace(target: PreTokenizer, config: PreTokenizerConfig): void {
  if (config.add_prefix_space === false) target.prepend_scheme = 'never';
  // Within a sequence, the scheme `first` applies to the first piece only.
  target.pre_tokenize = (text, options) =>
    [text].flat().flatMap((piece, index) => target.pre_tokenize_text(piece, index === 0 ? options : {}));
  if (config.split === false) return;
  const replaceSpaces = target.pre_tokenize_text.bind(target);
  const marker = new RegExp(`\\u{${(config.replacement ?? '▁').codePointAt(0)!.toString(16)}}`, 'gu');
  target.pre_tokenize_text = (text, options) =>
    replaceSpaces(text, options).flatMap((replaced) => split(replaced, marker, 'MergedWithNext', false));
}

/** Splits text at the matches of `pattern` or, with `invert`, at what lies between them. */
function split(text: string, pattern: RegExp, behavior: Behavior, invert: boolean): string[] {
  const pieces: string[] = [];
  let wasDelimiter: boolean | null = null;
  const add = (piece: string, isDelimiter: boolean) => {
    if (piece === '' || (isDelimiter && behavior === 'Removed')) return;
    const joinsPrevious =
      (behavior === 'Contiguous' && wasDelimiter === isDelimiter) ||
      (behavior === 'MergedWithPrevious' && wasDelimiter === false && isDelimiter) ||
      (behavior === 'MergedWithNext' && wasDelimiter === true && !isDelimiter);
    if (joinsPrevious) pieces[pieces.length - 1] += piece;
    else pieces.push(piece);
    wasDelimiter = isDelimiter;
  };
  let end = 0;
  for (const match of text.matchAll(pattern)) {
    add(text.slice(end, match.index), invert);
    add(match[0], !invert);
    end = match.index + match[0].length;
  }
  add(text.slice(end), invert);
  return pieces;
}

function correctModel(model: Model, config: TokenizerConfig['model']): void {
  const { type, unk_token: unknown, continuing_subword_prefix: prefix } = config;
  if (type === 'WordLevel' && unknown) model.unk_token_id = model.tokens_to_ids.get(unknown);
  // Tokenizing each word alone also fuses unknown tokens only within a word, and not across words.
  model._call = withWordCache(model._call.bind(model));
  if (type === 'Unigram' && config.byte_fallback) fallBackToBytes(model);
  if (model.bpe_ranks && prefix) markContinuations(model, model.bpe_ranks, prefix);
}

function fallBackToBytes(model: Model): void {
  const encode = model.encode.bind(model);
  const isKnown = (token: string) => model.tokens_to_ids.has(token);
  const byteToken = (byte: number) => `<0x${byte.toString(16).toUpperCase().padStart(2, '0')}>`;
  model.encode = (words) =>
    encode(words).flatMap((token) => {
      if (isKnown(token)) return token;
      const bytes = Array.from(Buffer.from(token), byteToken);
      return bytes.every(isKnown) ? bytes : token;
    });
}

/** Adds support for BPE models with a prefix such as `##`, which marks every piece of a word except the first. */
function markContinuations(model: Model, ranks: ReadonlyMap<string, number>, prefix: string): void {
  const merge = model.bpe.bind(model);
  // Without a suffix, the library would look up each character without its prefix. The suffix is removed again.
  model.continuing_subword_suffix = ' ';
  model.bpe = (word) =>
    merge(word).map(
      (piece, index, { length }) => (index > 0 ? prefix : '') + (index < length - 1 ? piece.slice(0, -1) : piece),
    );
  model.add_node = (queue, node) => {
    const rank = ranks.get(JSON.stringify([node.prev ? prefix + node.token : node.token, prefix + node.next.token]));
    if (rank === undefined) return;
    node.score = rank + node.bias;
    queue.push(node);
  };
}
