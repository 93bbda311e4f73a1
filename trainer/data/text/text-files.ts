import { basename, dirname, extname, join } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { type DataLoss, lossMessages } from '../data-loss.ts';
import { findRecordSplits, type RecordSplits } from '../discovery/find-files.ts';
import { type FolderTree, type FoundFile, folderTree } from '../discovery/folder-tree.ts';
import { LINKED, linkedFiles, requireNoBrokenLinks } from '../discovery/linked-files.ts';
import { unsupportedFormatHint } from '../discovery/unsupported-formats.ts';
import { unreadable } from '../read-file.ts';
import { openRecords, openRecordsAt, RECORDS_NAME } from '../records/open-records.ts';
import { missingShardsNote } from '../records/shards.ts';
import { documentField, readCorpus } from '../records/text-corpus.ts';
import { tableName } from '../tables/table-files.ts';
import { sizeOf, TextFile, type TextFiles } from './text-file.ts';
import { folderText, isCard, TEXT_NAME } from './text-folder.ts';

/** The search depth, which is enough for any source code tree. Symbolic links to folders are not followed. */
const MAX_DEPTH = 32;

/** Finds a text for inference, as `locateText` does. What is left out is only noted. */
export async function findText(
  disk: Disk,
  place: string,
  field: string,
): Promise<Pick<TextFiles, 'train' | 'heldOut' | 'notes'>> {
  const { train, heldOut, notes, losses, heldOutLosses } = await locateText(disk, place, field);
  const lost = [...losses, ...heldOutLosses].filter(({ count }) => count > 0);
  return { train, heldOut, notes: [...notes, ...lossMessages({ losses: lost })] };
}

/**
 * Finds the text at a path, which is one file or all files in a folder, in name order.
 *
 * @param field the flag or scenario field that `place` came from, for error messages
 * @param textField the field to read from Parquet or JSON records. By default it is detected.
 * @throws DATA_MISSING if there is no text, DATA_CORRUPT if `place` is a binary file
 */
export async function locateText(disk: Disk, place: string, field: string, textField?: string): Promise<TextFiles> {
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
      throw unreadable(place, 'content', problem, hint ?? 'give the path of a text file, or of a folder of text files');
    }
    return { train: [file], heldOut: null, notes: [], losses: [], heldOutLosses: [] };
  }
  const tree = await wholeTreeOf(disk, place, field);
  const text = await textAmong(disk, tree?.files ?? [], place, field, textField);
  return tree === null ? text : { ...text, losses: [...text.losses, await linkedTextLoss(disk, tree, text)] };
}

async function textAmong(
  disk: Disk,
  files: readonly FoundFile[],
  place: string,
  field: string,
  textField: string | undefined,
): Promise<TextFiles> {
  const beside = await textsBesideRecords(disk, files);
  const splits = beside === null ? null : await findRecordSplits(disk, place, field);
  if (beside !== null && splits !== null) {
    const text = await recordText(disk, splits, textField);
    return { ...text, losses: [...text.losses, plainTextLoss(beside, text)] };
  }
  requireNoField(place, textField);
  return folderText(disk, files, place, field);
}

/** Reads the documents of Parquet or JSON files into one text per split. */
async function recordText(disk: Disk, splits: RecordSplits, textField: string | undefined): Promise<TextFiles> {
  const field = await documentField(await openRecordsAt(disk, splits.train[0]!), textField);
  const [heldOut, unused] = [splits.validation, splits.test].filter(({ length }) => length > 0);
  const notes = [`reading the text from the field ${JSON.stringify(field)} of each record`, ...splits.notes];
  if (unused !== undefined) notes.push(`ignored ${unused[0]} because there is a validation split`);
  const read = async (shards: readonly string[]) => {
    notes.push(...missingShardsNote(shards));
    return readCorpus(disk, shards, field);
  };
  const train = await read(splits.train);
  const test = heldOut === undefined ? null : await read(heldOut);
  return {
    train: [new TextFile(train)],
    heldOut: test && [new TextFile(test)],
    head: { train: [new TextFile(train.head)], heldOut: test && [new TextFile(test.head)] },
    notes,
    losses: [train.loss],
    heldOutLosses: test === null ? [] : [test.loss],
  };
}

function plainTextLoss(texts: readonly LargeFile[], { train, heldOut }: TextFiles): DataLoss {
  const lost = texts.filter(({ path }) => TEXT_NAME.test(path));
  return {
    count: sizeOf(lost),
    total: sizeOf([...lost, ...train, ...(heldOut ?? [])]),
    unit: 'byte',
    reason: 'of plain text in a folder of records',
    files: lost.map(({ path }) => path),
    hint: 'save that text as records too, or move it out of the folder',
  };
}

async function linkedTextLoss(disk: Disk, tree: FolderTree, { train, heldOut }: TextFiles): Promise<DataLoss> {
  const lost: LargeFile[] = [];
  for (const { folder, name } of await linkedFiles(disk, tree)) {
    const file = TEXT_NAME.test(name) && !isCard(name) ? await disk.open(join(folder.path, name)) : null;
    if (file !== null) lost.push(file);
  }
  const total = sizeOf([...lost, ...train, ...(heldOut ?? [])]);
  return { ...LINKED, count: sizeOf(lost), total, unit: 'byte', files: lost.map(({ path }) => path) };
}

function requireNoField(place: string, textField: string | undefined): void {
  if (textField === undefined) return;
  const problem = `a text field only applies to Parquet or JSON records, but ${place} is plain text`;
  throw configError('data.target', problem, 'remove data.target');
}

/**
 * Returns the plain text files in a data set of records. Returns null if the folder is rather prose or source code that
 * has some JSON files in it.
 */
async function textsBesideRecords(disk: Disk, files: readonly FoundFile[]): Promise<LargeFile[] | null> {
  const isRecords = ({ name }: FoundFile) => RECORDS_NAME.test(name) && tableName(name) !== null;
  if (!files.some(isRecords)) return null;
  let recordBytes = 0;
  const texts: LargeFile[] = [];
  for (const found of files) {
    const file = isCard(found.name) ? null : await disk.open(join(found.folder.path, found.name));
    if (file === null) continue;
    if (isRecords(found)) recordBytes += file.size;
    else if (new TextFile(file).isText()) texts.push(file);
  }
  const programs = files.filter(({ name }) => name.endsWith('.py'));
  const hasData = files.some((file) => isRecords(file) && !/\.json$/i.test(file.name));
  return recordBytes > sizeOf(texts) && (hasData || programs.length < 2) ? texts : null;
}

async function wholeTreeOf(disk: Disk, place: string, field: string): Promise<FolderTree | null> {
  const tree = await folderTree(disk, place, MAX_DEPTH);
  if (tree !== null && !tree.whole) {
    const problem = `${place} has too many files to search`;
    const hint = 'concatenate them into one file: find FOLDER -type f -exec cat {} + > text.txt';
    throw configError(field, problem, hint);
  }
  // Any subfolder may hold text.
  if (tree !== null && tree.errors.length > 0) throw tree.errors[0];
  const links = (tree?.links ?? []).filter((path) => TEXT_NAME.test(path) || extname(path) === '');
  await requireNoBrokenLinks(disk, field, links);
  return tree;
}
