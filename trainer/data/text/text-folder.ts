import { basename, dirname, extname, join, relative } from 'node:path';
import type { MurmurError } from '../../../src/support/errors.ts';
import { formatList } from '../../../src/support/format.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { MAX_LOST_SHARE } from '../data-loss.ts';
import type { FoundFile } from '../discovery/folder-tree.ts';
import { unsupportedFormatHint } from '../discovery/unsupported-formats.ts';
import { missingData } from '../read-file.ts';
import { requireDownloaded } from '../records/open-records.ts';
import { CARD_NAME, METADATA_NAME } from '../tables/table-files.ts';
import { sizeOf, TextFile, type TextFiles } from './text-file.ts';

/** A tokenizer file may be stored next to the text. It is never used as training text. */
export const TOKENIZER_NAME = 'tokenizer.json';
/** The extensions that are detected as text. Other files are read as text only with data.kind=text. */
export const TEXT_NAME = /\.(txt|text|md|rst|tex|tokens|log|html?|py|[cm]?[jt]sx?|c|h|cpp|java|go|rs)$/i;
const PLAIN_NAME = /\.txt$/i;
/** Binary formats that hold text: documents, archives and records. */
const PACKED_NAME = /\.(pdf|docx?|odt|epub|parquet|pq|arrow|(tar\.)?(gz|xz|bz2|zst)|zip|tar|tgz|7z|rar)$/i;
/** Matches the split in paths such as "train.txt", "wiki.valid.tokens" and "val/01.txt". */
const SPLIT =
  /(?:^|[-_./\\ ])(train|training|val|valid|validation|dev|test)(?:[-_. ]?\d+(?:-of-\d+)?)?(?:\.[a-z]+)?(?:$|[/\\])/i;
/**
 * The splits to evaluate on, in order of preference. `test` comes last because it is meant for the final evaluation.
 */
const HELD_OUT = ['val', 'valid', 'validation', 'dev', 'test'];

/** The YAML header of a data set card. */
const CARD_METADATA =
  /^---\n(.*\n)*?(license|language|dataset_info|configs|task_categories|annotations_creators|pretty_name|size_categories):/;

/** Why text is left out, and how to avoid that. */
const LOSSES = {
  binary: { reason: 'in binary files', hint: 'unpack them or save their text as UTF-8' },
  records: { reason: 'of JSON Lines in a folder of plain text', hint: 'save their documents as .txt files' },
  other: { reason: 'in other formats beside .txt files', hint: 'add the extension .txt to train on them' },
  unsplit: { reason: 'in files that belong to no split', hint: 'put them into a subfolder called train' },
};

/** Why files are no part of the data. */
const NOTES = {
  binary: 'binary files',
  card: 'files that describe the data set',
  split: 'the splits that are neither trained nor evaluated on',
  copy: 'the text from which the splits were cut',
};

/** The files that are not read, by reason. */
interface Skipped {
  readonly lost: Record<keyof typeof LOSSES, TextFile[]>;
  readonly noted: Record<keyof typeof NOTES, TextFile[]>;
}

/** Whether a file describes a data set, as a README, a license or a loading script does. */
export function isCard(name: string): boolean {
  return CARD_NAME.test(name) || METADATA_NAME.test(name);
}

/**
 * Chooses the text among the files of a folder, in name order. If most of it is in `.txt` files, only those are read.
 *
 * @param field the flag or scenario field that `place` came from, for error messages
 * @throws DATA_MISSING if there is no text
 */
export async function folderText(
  disk: Disk,
  files: readonly FoundFile[],
  place: string,
  field: string,
): Promise<TextFiles> {
  const skipped: Skipped = {
    lost: { binary: [], records: [], other: [], unsplit: [] },
    noted: { binary: [], card: [], split: [], copy: [] },
  };
  const texts = await textsIn(disk, files, skipped);
  if (texts.length === 0) throw noText(files, place, field);
  const isPlain = 2 * sizeOf(texts.filter(({ path }) => PLAIN_NAME.test(path))) > sizeOf(texts);
  const chosen = isPlain ? plainFilesOf(texts, skipped) : texts;
  const { train, heldOut } = splitByName(chosen, place, isPlain, skipped);
  const total = sizeOf([...train, ...(heldOut ?? []), ...Object.values(skipped.lost).flat()]);
  const pathsOf = (some: readonly TextFile[]) => some.map(({ path }) => path);
  return {
    train,
    heldOut,
    notes: entriesOf(skipped.noted).map(([why, some]) => `skipped ${NOTES[why]} (${formatList(pathsOf(some))})`),
    losses: entriesOf(skipped.lost).map(([why, some]) => {
      const { reason, hint } = LOSSES[why];
      const fix = `${hint}, or move them out of the folder`;
      return { count: sizeOf(some), total, unit: 'byte', reason, files: pathsOf(some), hint: fix };
    }),
    heldOutLosses: [],
  };
}

function entriesOf<Reason extends string>(groups: Record<Reason, TextFile[]>): [Reason, TextFile[]][] {
  return (Object.entries(groups) as [Reason, TextFile[]][]).filter(([, files]) => files.length > 0);
}

function noText(files: readonly FoundFile[], place: string, field: string): MurmurError {
  const hint =
    unsupportedFormatHint(files) ?? 'give the path of a text file, or of a folder of uncompressed text files';
  return missingData(field, place, hint, files.length > 0 ? 'holds no text to train on' : undefined);
}

async function textsIn(disk: Disk, files: readonly FoundFile[], { lost, noted }: Skipped): Promise<TextFile[]> {
  let texts: TextFile[] = [];
  const binaries: TextFile[] = [];
  using progress = countProgress('opening the text files', 'file', files.length);
  for (const { folder, name } of files) {
    progress.advance();
    if (name === TOKENIZER_NAME) continue;
    const file = await disk.open(join(folder.path, name));
    if (file === null || file.size === 0) continue;
    if (TEXT_NAME.test(name)) requireDownloaded(file);
    const text = new TextFile(file);
    if (!text.isText()) binaries.push(text);
    else (/\.(jsonl|ndjson)$/i.test(name) ? lost.records : texts).push(text);
  }
  const describes = ({ path }: TextFile) => isCard(basename(path));
  const isAllCards =
    texts.every((text) => describes(text) && !text.path.endsWith('.py')) && unsupportedFormatHint(files) !== null;
  if (isAllCards || (await isDatasetRepository(disk, files))) {
    noted.card.push(...texts.filter(describes));
    texts = texts.filter((text) => !describes(text));
  }
  const holdsText = textHolderTest(texts);
  for (const file of binaries) (holdsText(file) && !describes(file) ? lost.binary : noted.binary).push(file);
  return texts.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/**
 * Returns a test for whether a binary file holds text that `texts` lack. An image or a program does not, and neither does
 * a document or an archive that lies next to its converted or unpacked content.
 */
function textHolderTest(texts: readonly TextFile[]): (file: TextFile) => boolean {
  const names = new Set<string>();
  for (const { path } of texts) {
    names.add(path.slice(0, path.length - extname(path).length));
    for (let at = path; dirname(at) !== at; at = dirname(at)) names.add(at);
  }
  const [largest] = texts.toSorted((a, b) => b.size - a.size);
  return ({ path }) =>
    PACKED_NAME.test(path)
      ? !names.has(path.replace(PACKED_NAME, ''))
      : TEXT_NAME.test(path) || extname(path) === (largest && extname(largest.path));
}

/** Whether a folder is a Hugging Face data set repository, which has README metadata or a `dataset_infos.json`. */
async function isDatasetRepository(disk: Disk, files: readonly FoundFile[]): Promise<boolean> {
  if (files.some(({ name }) => /^dataset_infos?\.json$/.test(name))) return true;
  const readme = files.find(({ folder, name }) => folder.parent === null && name === 'README.md');
  const file = readme === undefined ? null : await disk.open(join(readme.folder.path, readme.name));
  return file !== null && CARD_METADATA.test(new TextFile(file).read(0, 4096));
}

/** Returns the `.txt` files. One Python file is a loading script, but several may be the data. */
function plainFilesOf(texts: readonly TextFile[], { lost, noted }: Skipped): TextFile[] {
  const isProgram = texts.filter(({ path }) => path.endsWith('.py')).length > 1;
  const plain: TextFile[] = [];
  for (const file of texts) {
    const name = basename(file.path);
    if (PLAIN_NAME.test(name)) plain.push(file);
    else (isCard(name) && !(isProgram && name.endsWith('.py')) ? noted.card : lost.other).push(file);
  }
  return plain;
}

/**
 * Assigns files to splits by their file or folder names. Source code also has files called "train" and "test", so
 * unless the text `isPlain`, the names count only if every file belongs to a split.
 */
function splitByName(files: readonly TextFile[], place: string, isPlain: boolean, { lost, noted }: Skipped) {
  const splits = Map.groupBy(files, ({ path }) => {
    const [, name] = SPLIT.exec(relative(place, path)) ?? [];
    return name?.toLowerCase().replace('training', 'train') ?? '';
  });
  const train = splits.get('train');
  const [heldOut, ...unused] = HELD_OUT.map((name) => splits.get(name)).filter((files) => files !== undefined);
  if (train === undefined || heldOut === undefined || (!isPlain && splits.has(''))) {
    return { train: files, heldOut: null };
  }
  noted.split.push(...unused.flat());
  const splitBytes = sizeOf([train, heldOut, ...unused].flat());
  for (const file of splits.get('') ?? []) {
    if (isCard(basename(file.path))) noted.card.push(file);
    else if (isSourceOf(file, train[0]!, splitBytes)) noted.copy.push(file);
    else lost.unsplit.push(file);
  }
  return { train, heldOut };
}

/** Whether the splits were cut from a file. It then has their total size, and starts as the training split does. */
function isSourceOf(file: TextFile, train: TextFile, splitBytes: number): boolean {
  const head = Math.min(train.size, 4096);
  return Math.abs(file.size - splitBytes) <= MAX_LOST_SHARE * splitBytes && file.read(0, head) === train.read(0, head);
}
