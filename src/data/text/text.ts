import { dirname, join, resolve } from 'node:path';
import { decodeText } from '../../support/decode-text.ts';
import type { Disk } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import { downloadFiles } from '../builtin/download.ts';
import type { DataFields, DataSource } from '../data-source.ts';
import type { Dataset } from '../dataset.ts';
import { withDigest } from '../dataset-digest.ts';
import { charactersOf } from './characters.ts';
import { type Passage, passagesOf } from './passage.ts';
import { shakespeareFiles, shakespeareMirrors } from './shakespeare.ts';
import { findText, TOKENIZER_NAME } from './text-files.ts';
import { MAX_CHARACTERS, MAX_TOKENIZER_BYTES, type Tokens, tokenizerOf } from './tokens.ts';
import { windowsOf } from './windows.ts';

/** nanoGPT's for small networks. */
const DEFAULT_CONTEXT = 64;
/** Different ones in Tiny Shakespeare. */
const SHAKESPEARE_CHARACTERS = 65;
/** Text that is read whole: a second's work, and twice as much memory. */
const MOST_WHOLE_BYTES = 2 ** 26;
/** The same where a library finds the tokens, which takes a hundred times as long. */
const MOST_TOKENIZED_BYTES = 2 ** 22;
/** Of each piece of a long text that its characters are learned from: four megabytes in all. */
const PIECE_BYTES = 2 ** 14;

/** Of files that are text and no table; others are read where `data.kind` says so. */
const TEXT_NAME = /\.(txt|text|md|rst|tex|tokens|log|html?|py|[cm]?[jt]sx?|c|h|cpp|java|go|rs)$/i;

/** Samples for a network that says the next token. Tiny Shakespeare where no path is given. */
export const text: DataSource = {
  model: 'gpt-char',
  name: 'text',
  task: 'next-token',
  files: {
    description: 'text files',
    partOf: () => null,
    needed: {},
    takes: (files) => 2 * files.filter(({ name }) => TEXT_NAME.test(name)).length > files.length,
    hint: 'name a text file, or a folder of them',
  },
  options: ['target', 'context', 'tokens', 'shards', 'testPath'],
  shapes({ context = DEFAULT_CONTEXT, tokens = 'characters' }, isPublished) {
    if (!isPublished) return null;
    const vocabulary = tokens === 'characters' ? SHAKESPEARE_CHARACTERS : tokens === 'bytes' ? 256 : null;
    return vocabulary && { sampleShape: [context], outputShape: [context, vocabulary] };
  },
  fetch: (folder, components, options) =>
    downloadFiles(components, shakespeareFiles, folder, { mirrors: shakespeareMirrors, ...options }),
  open: (fields, { disk, place }) => openText(fields, place, disk),
};

async function openText(fields: DataFields, place: string, disk: Disk): Promise<Dataset> {
  const { tokens: asked = 'characters', context = DEFAULT_CONTEXT } = fields;
  if (fields.shards === 'own' && asked === 'characters') {
    const problem = 'each peer would number the characters of its own text';
    const hint = 'set data.tokens=bytes, or to a tokenizer.json that all peers have';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.tokens', problem, hint });
  }
  const isSimple = asked === 'characters' || asked === 'bytes';
  const mostBytes = isSimple ? MOST_WHOLE_BYTES : MOST_TOKENIZED_BYTES;
  const found = await findText(disk, place, 'data.path', fields.target);
  const passages = passagesOf(found, mostBytes);
  const tokens = await tokensOf(asked, passages, place, disk);
  const tokenizer = tokenizerOf(tokens);
  const [train, test] = (['train', 'test'] as const).map((split, at) =>
    windowsOf(passages[at]!, { tokenizer, context, split, asked: fields[split], place }),
  );
  return withDigest({
    name: text.name,
    task: 'next-token',
    sampleShape: [context],
    targetSize: context,
    outputShape: [context, tokenizer.vocabulary],
    preparation: { input: { kind: 'text', tokens }, outputs: null },
    notes: found.notes,
    train: train!,
    test: test!,
  });
}

async function tokensOf(asked: string, passages: readonly Passage[], place: string, disk: Disk): Promise<Tokens> {
  if (asked === 'bytes') return { kind: 'bytes' };
  if (asked !== 'characters') return { kind: 'tokenizer', json: await readTokenizer(asked, place, disk) };
  const whole = passages.every((passage) => typeof passage === 'string');
  const characters = charactersOf(piecesOf(passages), whole, MAX_CHARACTERS);
  return { kind: 'characters', characters };
}

function* piecesOf(passages: readonly Passage[]): Generator<string> {
  for (const passage of passages) {
    if (typeof passage === 'string') yield passage;
    else yield* passage.pieces(PIECE_BYTES);
  }
}

/**
 * The file's content without the spaces that it is laid out with. It may lie with the data, so that peers of other machines find it
 * by the same name.
 */
async function readTokenizer(path: string, place: string, disk: Disk): Promise<string> {
  const candidates = [path, join(path, TOKENIZER_NAME), resolve(place, path), resolve(dirname(place), path)];
  let bytes: Uint8Array | null = null;
  for (const candidate of candidates) bytes ??= await disk.read(candidate, MAX_TOKENIZER_BYTES);
  if (bytes === null) {
    const hint = 'give "characters", "bytes" or the path of a tokenizer.json';
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.tokens', path, hint });
  }
  try {
    return JSON.stringify(JSON.parse(decodeText(bytes) ?? ''));
  } catch {
    const problem = `${path} is no JSON`;
    const hint = 'save the tokenizer as a tokenizer.json, as the library tokenizers of Hugging Face does';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.tokens', problem, hint });
  }
}
