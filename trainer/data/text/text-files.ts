import { basename, dirname, join, relative } from 'node:path';
import { MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { findRecordSplits, type RecordSplits } from '../discovery/find-files.ts';
import { type FoundFile, folderTree } from '../discovery/folder-tree.ts';
import { unsupportedFormatHint } from '../discovery/unsupported-formats.ts';
import { SkippedFiles } from '../images/skipped-files.ts';
import { openRecords, openRecordsAt, RECORDS_NAME, requireDownloaded } from '../records/open-records.ts';
import { missingShardsNote } from '../records/shards.ts';
import { documentField, readCorpus } from '../records/text-corpus.ts';
import { CARD_NAME, METADATA_NAME, tableName } from '../tables/table-files.ts';
import { TextFile } from './text-file.ts';

/** A tokenizer file may be stored next to the text. It is never used as training text. */
export const TOKENIZER_NAME = 'tokenizer.json';
/** The search depth, which is enough for any source code tree. Symbolic links to folders are not followed. */
const MAX_DEPTH = 32;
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

export interface TextFiles {
  readonly train: readonly TextFile[];
  /** Null if there is no validation split, in which case part of the training text is held out. */
  readonly heldOut: readonly TextFile[] | null;
  /** Notes on what the reader guessed or skipped, for the user to check. */
  readonly notes: readonly string[];
}

/**
 * Finds the text at a path, which is one file or all files in a folder, in name order. If most of a folder's text is in
 * `.txt` files, the other files are skipped as accompanying notes and scripts.
 *
 * @param field the flag or scenario field that `place` came from, for error messages
 * @param textField the field to read from Parquet or JSON records. By default it is detected.
 * @throws DATA_MISSING if there is no text, DATA_CORRUPT if `place` is a binary file
 */
export async function findText(disk: Disk, place: string, field: string, textField?: string): Promise<TextFiles> {
  const single = await disk.open(place);
  if (single !== null) {
    const records = await openRecords(single);
    if (records !== null) {
      const alone = { train: [place], validation: [], test: [], notes: [] };
      // Look for other splits next to a file only for `data.path`. For evaluation or a prompt, use just the file.
      const splits = field === 'data.path' ? await findRecordSplits(disk, place, field) : null;
      return recordText(
        disk,
        splits?.train.includes(join(dirname(place), basename(place))) ? splits : alone,
        textField,
      );
    }
    requireNoField(place, textField);
    const file = new TextFile(single);
    if (!file.isText()) {
      const problem = 'the file holds binary data, not text';
      const hint = unsupportedFormatHint([{ folder: { path: dirname(place), parent: null }, name: basename(place) }]);
      throw new MurmurError({
        code: 'DATA_CORRUPT',
        file: place,
        field: 'content',
        problem,
        hint: hint ?? 'give the path of a text file, or of a folder of text files',
      });
    }
    return { train: [file], heldOut: null, notes: [] };
  }
  const files = await filesIn(disk, place, field);
  if (await isMostlyRecords(disk, files)) {
    const splits = await findRecordSplits(disk, place, field);
    if (splits !== null) return recordText(disk, splits, textField);
  }
  requireNoField(place, textField);
  const skipped = new SkippedFiles();
  const texts = await textsIn(disk, files, skipped);
  const plain = texts.filter(({ path }) => /\.txt$/i.test(path));
  const chosen = 2 * sizeOf(plain) > sizeOf(texts) ? plain : texts;
  if (chosen.length === 0) {
    const hint =
      unsupportedFormatHint(files) ?? 'give the path of a text file, or of a folder of uncompressed text files';
    throw new MurmurError({
      code: 'DATA_MISSING',
      field,
      path: place,
      hint,
      ...(files.length > 0 && { problem: 'holds no text to train on' }),
    });
  }
  for (const file of chosen === plain ? texts : []) {
    if (!/\.txt$/i.test(file.path)) skipped.add('other files, because most of the text is in .txt files', file.path);
  }
  return { ...splitByName(chosen, place, chosen === plain, skipped), notes: skipped.notes };
}

export function sizeOf(files: readonly TextFile[]): number {
  return files.reduce((sum, { size }) => sum + size, 0);
}

/** Reads the documents of Parquet or JSON files into one text per split. */
async function recordText(disk: Disk, splits: RecordSplits, textField: string | undefined): Promise<TextFiles> {
  const field = await documentField(await openRecordsAt(disk, splits.train[0]!), textField);
  const [heldOut, unused] = [splits.validation, splits.test].filter(({ length }) => length > 0);
  const notes = [`reading the text from the field ${JSON.stringify(field)} of each record`, ...splits.notes];
  if (unused !== undefined) notes.push(`ignored ${unused[0]} because there is a validation split`);
  const read = async (shards: readonly string[]) => {
    notes.push(...missingShardsNote(shards));
    return [new TextFile(await readCorpus(disk, shards, field, notes))];
  };
  return { train: await read(splits.train), heldOut: heldOut === undefined ? null : await read(heldOut), notes };
}

function requireNoField(place: string, textField: string | undefined): void {
  if (textField === undefined) return;
  const problem = `a text field only applies to Parquet or JSON records, but ${place} is plain text`;
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.target', problem, hint: 'remove data.target' });
}

/** Whether a folder is a data set of records, rather than prose or source code that has some JSON files in it. */
async function isMostlyRecords(disk: Disk, files: readonly FoundFile[]): Promise<boolean> {
  const isRecords = ({ name }: FoundFile) => RECORDS_NAME.test(name) && tableName(name) !== null;
  if (!files.some(isRecords)) return false;
  let balance = 0;
  for (const found of files) {
    if (CARD_NAME.test(found.name) || METADATA_NAME.test(found.name)) continue;
    const file = await disk.open(join(found.folder.path, found.name));
    if (file === null) continue;
    if (isRecords(found)) balance += file.size;
    else if (new TextFile(file).isText()) balance -= file.size;
  }
  const programs = files.filter(({ name }) => name.endsWith('.py'));
  const hasData = files.some((file) => isRecords(file) && !/\.json$/i.test(file.name));
  return balance > 0 && (hasData || programs.length < 2);
}

async function filesIn(disk: Disk, place: string, field: string): Promise<readonly FoundFile[]> {
  const tree = await folderTree(disk, place, MAX_DEPTH);
  if (tree !== null && !tree.whole) {
    const problem = `${place} has too many files to search`;
    const hint = 'concatenate them into one file: find FOLDER -type f -exec cat {} + > text.txt';
    throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
  }
  return tree?.files ?? [];
}

async function textsIn(disk: Disk, files: readonly FoundFile[], skipped: SkippedFiles): Promise<TextFile[]> {
  let texts: TextFile[] = [];
  for (const { folder, name } of files) {
    if (name === TOKENIZER_NAME) continue;
    const file = await disk.open(join(folder.path, name));
    if (file === null || file.size === 0) continue;
    if (/\.txt$/i.test(name)) requireDownloaded(file);
    const text = new TextFile(file);
    if (!text.isText()) skipped.add('binary files', text.path);
    else if (/\.(jsonl|ndjson)$/i.test(name)) skipped.add('JSON Lines files in a folder of plain text', text.path);
    else texts.push(text);
  }
  const isCard = ({ path }: TextFile) => CARD_NAME.test(basename(path)) || METADATA_NAME.test(basename(path));
  const isAllCards =
    texts.every((text) => isCard(text) && !text.path.endsWith('.py')) && unsupportedFormatHint(files) !== null;
  if (isAllCards || (await isDatasetRepository(disk, files))) {
    for (const { path } of texts.filter(isCard)) skipped.add('files that describe the data set', path);
    texts = texts.filter((text) => !isCard(text));
  }
  return texts.sort((a, b) => (a.path < b.path ? -1 : 1));
}

/** Whether a folder is a Hugging Face data set repository, which has README metadata or a `dataset_infos.json`. */
async function isDatasetRepository(disk: Disk, files: readonly FoundFile[]): Promise<boolean> {
  if (files.some(({ name }) => /^dataset_infos?\.json$/.test(name))) return true;
  const readme = files.find(({ folder, name }) => folder.parent === null && name === 'README.md');
  const file = readme === undefined ? null : await disk.open(join(readme.folder.path, readme.name));
  return file !== null && CARD_METADATA.test(new TextFile(file).read(0, 4096));
}

/**
 * Assigns files to splits by their file or folder names. Source code also has files called "train" and "test", so
 * unless the files are `plain` .txt files, the names count only if every file belongs to a split.
 */
function splitByName(files: readonly TextFile[], place: string, plain: boolean, skipped: SkippedFiles) {
  const splits = new Map<string, TextFile[]>();
  for (const file of files) {
    const [, name] = SPLIT.exec(relative(place, file.path)) ?? [];
    const split = name?.toLowerCase().replace('training', 'train') ?? '';
    splits.set(split, [...(splits.get(split) ?? []), file]);
  }
  const train = splits.get('train');
  const heldOut = HELD_OUT.map((name) => splits.get(name)).find((files) => files !== undefined);
  if (train === undefined || heldOut === undefined || (!plain && splits.has('')))
    return { train: files, heldOut: null };
  for (const file of files) {
    if (!train.includes(file) && !heldOut.includes(file))
      skipped.add('files outside the training and held-out splits', file.path);
  }
  return { train, heldOut };
}
