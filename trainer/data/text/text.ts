import { dirname, join, resolve } from 'node:path';
import { decodeText } from '../../../src/support/decode-text.ts';
import { configError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import type { Disk } from '../../../src/system/disk.ts';
import type { PublishedFile } from '../../../src/system/download.ts';
import { downloadFiles } from '../builtin/download.ts';
import { type DataLoss, requireSmallLosses } from '../data-loss.ts';
import type { DataFields, DataSource, SourceContext } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { missingData } from '../read-file.ts';
import type { Reference } from '../reference.ts';
import { UNKNOWN } from './characters.ts';
import { type Passage, passagesOf } from './passage.ts';
import { TextAlphabet } from './text-alphabet.ts';
import type { TextFiles } from './text-file.ts';
import { locateText } from './text-files.ts';
import { TEXT_NAME, TOKENIZER_NAME } from './text-folder.ts';
import { MAX_CHARACTERS, MAX_TOKENIZER_BYTES, type Tokens, tokenizerOf } from './tokens.ts';
import { windowsOf } from './windows.ts';

interface NewText extends Pick<Reference, 'hasNewHead' | 'isEvaluated'> {
  /** The value of `data.tokens`, if it is set. */
  readonly requested: string | undefined;
  readonly place: string;
  /** Returns the tokens that the text would get without a saved model, for a value of `data.tokens`. */
  own(requested: string): Promise<Tokens>;
}

/** The context length that nanoGPT uses for small models. */
const DEFAULT_CONTEXT = 64;
/** The number of distinct characters in Tiny Shakespeare. */
const SHAKESPEARE_CHARACTERS = 65;
/** The largest text that is read into memory. Loading it takes about a second, and twice its size in memory. */
const MAX_IN_MEMORY_BYTES = 2 ** 26;
/** The in-memory limit for text that is tokenized with a tokenizer.json, which is a hundred times slower. */
const MAX_TOKENIZED_BYTES = 2 ** 22;

/** The official location of Tiny Shakespeare, in the char-rnn repository. */
const shakespeareMirrors: readonly string[] = [
  'https://raw.githubusercontent.com/karpathy/char-rnn/master/data/tinyshakespeare/',
];

const shakespeareFiles: readonly PublishedFile[] = [
  {
    name: 'input.txt',
    bytes: 1_115_394,
    sha256: '86c4e6aa9db7c042ec79f339dcb96d42b0075e16b8fc2e86bf0ca57e2dc565ed',
  },
];

/** The data source for next-token prediction. Without a path, it uses Tiny Shakespeare. */
export const text: DataSource = {
  model: 'gpt-char',
  name: 'text',
  task: 'next-token',
  inputs: ['text'],
  files: {
    description: 'text files',
    partOf: () => null,
    needed: {},
    accepts: (files) => 2 * files.filter(({ name }) => TEXT_NAME.test(name)).length > files.length,
    hint: 'give the path of a text file, or of a folder of text files',
  },
  options: ['target', 'context', 'tokens', 'shards', 'testPath'],
  shapes({ context = DEFAULT_CONTEXT, tokens = 'characters' }, isPublished) {
    if (!isPublished) return null;
    const vocabulary = tokens === 'characters' ? SHAKESPEARE_CHARACTERS : tokens === 'bytes' ? 256 : null;
    return vocabulary && { sampleShape: [context], outputShape: [context, vocabulary] };
  },
  fetch: (folder, components, options) =>
    downloadFiles(components, shakespeareFiles, folder, { mirrors: shakespeareMirrors, ...options }),
  open: openText,
};

async function openText(fields: DataFields, { place, disk, reference, holdsOut }: SourceContext): Promise<Dataset> {
  const input = reference?.field === 'start' || reference?.hasSavedInputs ? reference.preparation.input : null;
  const saved = input?.kind === 'text' ? input.tokens : null;
  const { tokens: requested = 'characters', context = saved ? reference!.sampleShape[0]! : DEFAULT_CONTEXT } = fields;
  if (fields.shards === 'own' && requested === 'characters' && saved === null) {
    const problem = 'with private text, each peer would build a different character vocabulary';
    const hint = 'set data.tokens to "bytes", or to a tokenizer.json that every peer has';
    throw configError('data.tokens', problem, hint);
  }
  const isSimple = saved === null ? requested === 'characters' || requested === 'bytes' : saved.kind !== 'tokenizer';
  const maxBytes = isSimple ? MAX_IN_MEMORY_BYTES : MAX_TOKENIZED_BYTES;
  const found = await locateText(disk, place, 'data.path', fields.target);
  const isEvaluated = reference?.isEvaluated === true;
  const passages = passagesOf(found, maxBytes, holdsOut);
  // A model is scored on the test windows alone.
  const alphabet = new TextAlphabet(isEvaluated || passages[0] === passages[1] ? passages.slice(1) : passages);
  const own = async (name: string): Promise<Tokens> => {
    if (name === 'bytes') return { kind: 'bytes' };
    if (name !== 'characters') return { kind: 'tokenizer', json: await readTokenizer(name, place, disk) };
    const sample = () => (found.head ? passagesOf(found.head, maxBytes, holdsOut) : passages);
    return { kind: 'characters', characters: alphabet.vocabulary(sample) };
  };
  const tokens =
    saved === null
      ? await own(requested)
      : await savedTokens(saved, { ...reference!, requested: fields.tokens, place, own });
  const tokenizer = tokenizerOf(tokens);
  const hint = vocabularyHint(tokens, reference, saved);
  const unknown = tokens.kind === 'bytes' ? [] : [{ ...alphabet.unknownTo(tokenizer), files: [place], hint }];
  const losses = isEvaluated
    ? evaluationLosses(found, unknown, place, holdsOut)
    : [[...found.losses, ...unknown], found.heldOutLosses].flatMap((some) => requireSmallLosses(place, some));
  const windows = (split: 'train' | 'test', passage: Passage) =>
    windowsOf(passage, { tokenizer, context, split, requested: fields[split], place });
  return withDigest({
    name: text.name,
    task: 'next-token',
    sampleShape: [context],
    targetSize: context,
    outputShape: [context, tokenizer.vocabulary],
    preparation: { input: { kind: 'text', tokens }, outputs: null },
    notes: found.notes,
    losses,
    isHeldOut: found.heldOut === null && holdsOut,
    train: windows('train', passages[0]),
    test: windows('test', passages[1]),
  });
}

/** Returns the losses of the text that a model is scored on. The part that its run held out can always be scored. */
function evaluationLosses(found: TextFiles, unknown: DataLoss[], place: string, holdsOut: boolean): DataLoss[] {
  if (found.heldOut !== null) return requireSmallLosses(place, [...found.heldOutLosses, ...unknown]);
  const losses = [...found.losses, ...unknown];
  return holdsOut ? losses.filter(({ count }) => count > 0) : requireSmallLosses(place, losses);
}

function vocabularyHint({ kind }: Tokens, reference: Reference | null, saved: Tokens | null): string {
  if (saved === null) return 'set data.tokens to "bytes", or to a tokenizer.json that covers the text';
  const remove = 'remove these characters from the text';
  if (reference?.isEvaluated) return `${remove}, or use murmur predict, which skips them`;
  return kind === 'characters' && !reference?.hasNewHead ? `set newHead=true to add them, or ${remove}` : remove;
}

/**
 * Returns the files in which a tokenizer is looked for, in order. A relative path may also be relative to the data in
 * `place`, so that the same name works on every machine.
 */
export function tokenizerCandidates(path: string, place: string): string[] {
  return [path, join(path, TOKENIZER_NAME), resolve(place, path), resolve(dirname(place), path)];
}

/** Reads a tokenizer.json and returns it minified. */
async function readTokenizer(path: string, place: string, disk: Disk): Promise<string> {
  let bytes: Uint8Array | null = null;
  for (const candidate of tokenizerCandidates(path, place)) bytes ??= await disk.read(candidate, MAX_TOKENIZER_BYTES);
  if (bytes === null) {
    const hint = 'use "characters", "bytes" or the path of a tokenizer.json';
    throw missingData('data.tokens', path, hint);
  }
  try {
    return JSON.stringify(JSON.parse(decodeText(bytes) ?? ''));
  } catch {
    const problem = `${path} is not valid JSON`;
    const hint = "use a tokenizer.json that was saved by Hugging Face's tokenizers library";
    throw configError('data.tokens', problem, hint);
  }
}

/** Returns the vocabulary of a saved model for a new text. With a new head, new characters are appended. Throws CONFIG_INVALID. */
async function savedTokens(
  saved: Tokens,
  { requested, place, own, hasNewHead, isEvaluated }: NewText,
): Promise<Tokens> {
  if (isEvaluated || (requested === undefined && saved.kind !== 'characters')) return saved;
  const found = await own(requested ?? 'characters');
  if (found.kind !== 'characters' || saved.kind !== 'characters') {
    if (JSON.stringify(found) === JSON.stringify(saved)) return saved;
    const problem = `${requested} is not the tokenizer of the model in start`;
    throw configError('data.tokens', problem, 'remove it');
  }
  const known = new Set(saved.characters);
  const added = [...found.characters].filter((character) => !known.has(character) && character !== UNKNOWN);
  if (hasNewHead) {
    return { ...saved, characters: saved.characters + added.slice(0, MAX_CHARACTERS - known.size).join('') };
  }
  // A vocabulary with a replacement character is meant to be incomplete.
  if (added.length === 0 || known.has(UNKNOWN)) return saved;
  const listed = formatList(added.map((character) => JSON.stringify(character)));
  const problem = `${place} has characters that are not in the saved model's vocabulary: ${listed}`;
  const hint = 'set newHead=true to add them to it, or remove them from the text';
  throw configError('start', problem, hint);
}
