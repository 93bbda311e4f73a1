import { basename, dirname, extname, join } from 'node:path';
import { configError, type MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { arrayFiles } from '../arrays/array-names.ts';
import type { DataSource, FileConvention } from '../data-source.ts';
import { findImageColumn, findMetadata, openImageTable } from '../images/image-metadata.ts';
import { missingData, nullOnFailure, openExisting } from '../read-file.ts';
import { openRecords, RECORDS_NAME } from '../records/open-records.ts';
import { partitionFolders } from '../records/partitions.ts';
import { joinShards } from '../records/shards.ts';
import { requireWholeTable } from '../records/table-folders.ts';
import { kindOfRecords } from '../records/text-field.ts';
import { CARD_NAME, hasSplitName, type Splits, splitsOf, tableFiles, tableName } from '../tables/table-files.ts';
import { type FileSet, type FileSets, fileSets, type NamedPart, type SetFile } from './file-sets.ts';
import { type FolderTree, type FoundFile, folderTree } from './folder-tree.ts';
import { refuseLeftOutFiles } from './left-out-files.ts';
import { linkedFiles, requireNoBrokenLinks } from './linked-files.ts';
import { unsupportedFormatHint } from './unsupported-formats.ts';

/** The maximum number of data sets that a message lists. */
const MAX_LISTED = 8;
const IMAGE_NAME = /\.(png|jpe?g|webp|bmp)$/i;
const SAMPLE_NAME = /\.(png|jpe?g|webp|bmp|txt)$/i;
/** With fewer image or text files than this, the files probably illustrate a README and are not the data. */
const MIN_SAMPLE_FILES = 4;

export interface FileSource extends DataSource {
  readonly files: FileConvention;
}

/** The parts of a data source that a search uses. */
type SearchedSource = Pick<FileSource, 'name' | 'files'>;

export interface FoundSet extends FileSet {
  /** The sources that can read these files, most specific first. For example, `mnist` comes before `idx`. */
  readonly sources: readonly SearchedSource[];
}

/** The kinds of data to search for. */
export interface Search {
  readonly sources: readonly SearchedSource[];
  /** Other kinds of data. If their files are found instead, the error message suggests the right `data.kind`. */
  readonly others: readonly SearchedSource[];
  /** The flag or scenario field that the path came from, for error messages. */
  readonly field: string;
}

/**
 * Finds the single data set in a folder or its subfolders. Files with standard names directly in the folder take
 * precedence. If there are several data sets, the user selects one by giving the path of one of its files.
 *
 * @param place a folder, or one file of a data set
 * @throws DATA_MISSING if there is no complete data set, CONFIG_INVALID if there are several
 */
export async function findFiles(disk: Disk, place: string, search: Search): Promise<FoundSet> {
  const images = search.sources.find(({ name }) => name === 'images');
  if (images !== undefined && search.sources.length > 1 && (await hasImageMetadata(disk, place))) {
    return { folder: place, set: '', files: new Map(), sources: [images] };
  }
  const found = await locate(disk, place, search, () => true);
  if ('lacking' in found) throw missing(found.lacking, place, search);
  await requireWholeSet(disk, { place, field: search.field }, found.sources[0]!.files, found);
  return search.sources.length > 1 ? withKindOfContent(disk, found, search) : found;
}

/** Throws DATA_MISSING if a shard is missing, or would be left out. A user who names a file gets only that file. */
async function requireWholeSet(
  disk: Disk,
  given: { readonly place: string; readonly field: string },
  form: FileConvention,
  set: FileSet,
): Promise<void> {
  const tree = set.files.has('train') ? await folderTree(disk, given.place) : null;
  if (tree === null) return;
  const isSharded = (set.shards?.get('train')?.length ?? 1) > 1;
  if (isSharded && !tree.whole && (await folderTree(disk, dirname(set.files.get('train')!), 0))?.whole === false) {
    throw configError(
      given.field,
      `${given.place} has too many files to list all shards`,
      'join them into fewer files',
    );
  }
  // A folder that cannot be listed may be another partition.
  if (tree.errors.length > 0 && partitionFolders(set.files.get('train')!).length > 0) throw tree.errors[0];
  const links = tree.links.filter((path) => form.partOf(basename(path)) !== null);
  await requireNoBrokenLinks(disk, given.field, links);
  for (const shards of set.shards?.values() ?? []) await requireWholeTable(disk, given.field, shards);
  await refuseLeftOutFiles(disk, given, form, set, [...tree.files, ...(await linkedFiles(disk, tree))]);
}

/** Whether a `metadata` table at this path lists image files. Returns false if the table cannot be read. */
async function hasImageMetadata(disk: Disk, place: string): Promise<boolean> {
  const tree = await folderTree(disk, place, 2);
  const names = tree?.files.map(({ name }) => name) ?? [basename(place)];
  if (tree?.whole !== false && !names.some((name) => name.startsWith('metadata.'))) return false;
  const [path] = (await findMetadata(disk, place))?.train ?? [];
  if (path === undefined) return false;
  const table = await nullOnFailure(openImageTable(disk, path), 'DATA_CORRUPT', 'DATA_MISSING');
  return table !== null && findImageColumn(table) !== undefined;
}

/** Finds a table among the files whose names match `names`. Returns null if there is none. Throws CONFIG_INVALID. */
export async function findTables(disk: Disk, place: string, field: string, names: RegExp): Promise<FileSet | null> {
  const search = { sources: [{ name: 'table', files: tableFiles }], others: [], field };
  const found = await locate(disk, place, search, ({ name }) => names.test(name));
  return 'lacking' in found ? null : found;
}

export interface RecordSplits extends Splits {
  readonly notes: readonly string[];
}

/**
 * Finds the Parquet or JSON files of the data set at `place`, a file or a folder. Returns null if there are none.
 *
 * @param field the flag or scenario field that `place` came from, for error messages
 * @throws CONFIG_INVALID if there are several data sets, DATA_MISSING if the data set is incomplete
 */
export async function findRecordSplits(disk: Disk, place: string, field: string): Promise<RecordSplits | null> {
  const set = await findTables(disk, place, field, RECORDS_NAME);
  if (set === null) return null;
  await requireWholeSet(disk, { place, field }, tableFiles, set);
  return { ...splitsOf(set), notes: set.notes ?? [] };
}

/** The result of a failed search, with the files that were found instead. */
interface NotFound {
  readonly lacking: readonly FoundFile[];
}

async function locate(
  disk: Disk,
  place: string,
  search: Search,
  isWanted: (file: FoundFile) => boolean,
): Promise<FoundSet | NotFound> {
  const own = await folderTree(disk, place, 0);
  if (own === null) return setOfFile(disk, place, search, isWanted);
  const setsAmong = (files: readonly FoundFile[]) =>
    setsIn(
      joinShards(files.filter(isWanted)).filter(({ name }) => !tableFiles.partOf(name)?.isIncidental),
      search.sources,
    );
  const beside = setsAmong(own.files);
  const isTable = beside.some(({ sources }) => sources[0]!.files === tableFiles);
  if (beside.length > 0 && !isTable) return onlyOne(beside, place, search);
  const tree = (await folderTree(disk, place)) ?? own;
  const files = search.sources.length > 1 ? withoutAnnotations(tree.files) : tree.files;
  const near = setsAmong(files.filter(({ folder }) => folder.parent === null));
  const found = setsAmong(files);
  if (near.length > 0) {
    // If a data set card is present, a table next to it only summarizes the splits in a subfolder.
    const splits = found.filter(({ set }) => set === '');
    const isSummary = own.files.some(({ name }) => name === 'README.md') && near.every(({ set }) => set !== '');
    const isUpload = splits.length > 0 && splits.every(({ files }) => /-\d+-of-\d+/.test(files.get('train') ?? ''));
    return onlyOne(isSummary && isUpload ? splits : near, place, search);
  }
  if (found.length > 0 && !tree.whole) {
    const problem = `${place} has too many files to search`;
    throw configError(search.field, problem, `give the path of the data set's own folder, such as ${found[0]!.folder}`);
  }
  if (found.length > 0) return onlyOne(found, place, search);
  const joined = joinShards(files.filter(isWanted));
  const incidental = setsIn(joined, search.sources);
  const testOnly = incidental.length > 0 ? null : testSplitAlone(joined, search);
  // Never use a README as training text if it accompanies data, even data in an unsupported format.
  const isProgram = files.filter(({ name }) => name.endsWith('.py')).length > 1;
  const data = files.filter(({ name }) => !CARD_NAME.test(name) || (isProgram && name.endsWith('.py')));
  const hasData =
    incidental.length > 0 ||
    testOnly !== null ||
    unsupportedFormatHint(data.filter(({ name }) => !/\.(png|jpe?g|gif)$/i.test(name))) !== null;
  const whole = wholeSet(hasData ? data : files, place, search);
  if (whole !== null) return whole;
  if (incidental.length > 0) return onlyOne(incidental, place, search);
  return testOnly ?? { lacking: tree.files };
}

/** Ignores JSON files and workbooks in a folder that mostly holds images or text, because they are annotations. */
function withoutAnnotations(files: readonly FoundFile[]): readonly FoundFile[] {
  const annotations = files.filter(({ name }) => formatFamily(name) !== '').length;
  const samples = files.filter(({ name }) => SAMPLE_NAME.test(name) && !CARD_NAME.test(name)).length;
  return samples >= Math.max(MIN_SAMPLE_FILES, annotations)
    ? files.filter(({ name }) => formatFamily(name) === '')
    : files;
}

/**
 * Finds the data set that the file `path` belongs to. Its other files may be in the same folder or in sibling folders.
 */
async function setOfFile(
  disk: Disk,
  path: string,
  search: Search,
  isWanted: (file: FoundFile) => boolean,
): Promise<FoundSet | NotFound> {
  const folder = dirname(path);
  const name = basename(path);
  const beside = await folderTree(disk, folder, 0);
  // The listing omits hidden files, and is cut short in a large folder.
  const exists = beside?.files.some((file) => file.name === name) || (await disk.open(path)) !== null;
  const file = exists ? { folder: { path: folder, parent: null }, name } : undefined;
  if (file === undefined && search.sources.length > 1) {
    const hint = 'the file or folder does not exist, so check the path';
    throw missingData(search.field, path, hint);
  }
  if (file === undefined || !isWanted(file)) return { lacking: [] };
  const whole = wholeSet([file], path, search);
  const sources = search.sources.filter(({ files }) => files.partOf(name) !== null);
  // A file with an unknown extension, such as iris.data, is read as a table if the user sets data.kind=table.
  const isDeclared =
    search.sources.length === 1 &&
    unsupportedFormatHint([file]) === null &&
    !search.others.some(({ files }) => files.partOf(name) !== null);
  const table = (isDeclared ? search.sources : sources).find(({ files }) => files === tableFiles);
  const alone = table && { folder, set: '', files: new Map([['train', path]]), sources: [table] };
  if (sources.length === 0 && whole === null) return alone ?? { lacking: [file] };
  // A training file next to a shared test file is private, so it must not determine the columns for all peers.
  if (alone && search.field === 'data.testPath' && tableFiles.partOf(name)!.part !== 'train') return alone;
  if (alone && isUnsplitCopy(name, beside?.files ?? [])) return alone;
  for (const searchesAbove of [false, true]) {
    const tree = searchesAbove ? await folderTree(disk, dirname(folder), 1) : beside;
    const wanted = (tree?.files ?? []).filter(isWanted);
    const files = alone ? tablesToReadWith(name, wanted) : arraysToReadWith(name, wanted);
    // Match by data set instead of by path, because an IDX file may exist both gzipped and unpacked.
    const found = setsIn(files, sources).find(
      ({ sources, set, files }) =>
        sources[0]!.files.partOf(name)!.set === set && [...files.values()].some((path) => dirname(path) === folder),
    );
    if (found !== undefined) return { ...found, sources: [...found.sources, ...(whole?.sources ?? [])] };
  }
  const siblings = (beside?.files ?? []).filter((each) =>
    sources.some(({ files }) => files.partOf(each.name)?.set === files.partOf(name)!.set),
  );
  return whole ?? alone ?? testSplitAlone(siblings, { ...search, sources }) ?? { lacking: beside?.files ?? [file] };
}

/** Whether a table such as `wine.csv` lies next to a training split that was taken from it, such as `wine_train.csv`. */
function isUnsplitCopy(name: string, siblings: readonly FoundFile[]): boolean {
  const named = tableFiles.partOf(name);
  if (named === null || hasSplitName(name)) return false;
  return siblings.some((each) => hasSplitName(each.name) && isSamePart(tableFiles.partOf(each.name), named));
}

/**
 * Returns the files that may be read together with the table that the user named. No other file can replace that table,
 * and a split that exists in several formats is read in the table's format.
 */
function tablesToReadWith(name: string, files: readonly FoundFile[]): FoundFile[] {
  const named = tableFiles.partOf(name);
  const extension = tableName(name)?.extension;
  if (named === null) return [];
  const related = files.filter(
    (each) => formatFamily(each.name) === formatFamily(name) && tableFiles.partOf(each.name)?.set === named.set,
  );
  const sameFormat = related.filter((each) => tableName(each.name)?.extension === extension);
  return related.filter((each) => {
    const part = tableFiles.partOf(each.name);
    if (isSamePart(part, named)) return each.name === name;
    return sameFormat.includes(each) || !sameFormat.some((other) => isSamePart(tableFiles.partOf(other.name), part));
  });
}

/** If the user named an .npz file, omits the other files that would fill the same split. */
function arraysToReadWith(name: string, files: readonly FoundFile[]): readonly FoundFile[] {
  if (!/\.npz$/i.test(name)) return files;
  const named = arrayFiles.partOf(name);
  return files.filter((each) => each.name === name || !isSamePart(arrayFiles.partOf(each.name), named));
}

function isSamePart(a: NamedPart | null, b: NamedPart | null): boolean {
  return a !== null && b !== null && a.set === b.set && a.part === b.part;
}

/**
 * Returns 'json', 'xls' or ''. A workbook or JSON file that the user named is only combined with files of its family.
 */
function formatFamily(name: string): string {
  return /json|xls/.exec(tableName(name)?.extension ?? '')?.[0] ?? '';
}

/** Finds a table or arrays that have no training split, and uses the test or validation split as the whole data set. */
function testSplitAlone(files: readonly SetFile[], search: Search): FoundSet | null {
  for (const source of search.sources.filter(({ files }) => Object.keys(files.needed).join() === 'train')) {
    for (const split of ['test', 'validation']) {
      const [found, ...others] = fileSets(files, source.files.partOf, [split]).whole;
      if (found === undefined || others.length > 0 || found.files.has('train')) continue;
      const asTrain = <T>(parts: ReadonlyMap<string, T>) =>
        new Map(
          [...parts].flatMap(([part, value]) =>
            part.startsWith(split) ? [[part.replace(split, 'train'), value] as const] : [],
          ),
        );
      const notes =
        search.field === 'data.testPath'
          ? []
          : [`found no training split, so ${found.files.get(split)} is used as the whole data set`];
      return { ...found, files: asTrain(found.files), shards: asTrain(found.shards!), notes, sources: [source] };
    }
  }
  return null;
}

/** Parquet and JSON files can hold images, text or a table. Inspects the columns to choose the data source. */
async function withKindOfContent(disk: Disk, found: FoundSet, { sources }: Search): Promise<FoundSet> {
  const path = found.files.get('train');
  if (found.sources[0]!.files !== tableFiles || path === undefined) return found;
  const records = await openRecords(await openExisting(disk, path));
  if (records === null) return found;
  const kind = await kindOfRecords(records);
  return { ...found, sources: sources.filter(({ name }) => name === kind) };
}

/** Returns the files as one data set if a source accepts them regardless of naming conventions, or else null. */
function wholeSet(files: FolderTree['files'], place: string, search: Search): FoundSet | null {
  const sources = search.sources.filter((source) => source.files.accepts?.(files));
  return sources.length === 0 ? null : { folder: place, set: '', files: new Map(), sources };
}

function setsIn(files: FolderTree['files'], sources: readonly SearchedSource[]): FoundSet[] {
  const found = new Map<string, FoundSet>();
  for (const source of sources) {
    for (const set of setsOf(files, source.files).whole) {
      const key = [...set.files.values()].join('\n');
      found.set(key, { ...set, sources: [...(found.get(key)?.sources ?? []), source] });
    }
  }
  return [...found.values()];
}

function setsOf(files: FolderTree['files'], form: FileConvention): FileSets {
  return fileSets(files, form.partOf, Object.keys(form.needed));
}

function onlyOne(found: readonly FoundSet[], place: string, search: Search): FoundSet {
  if (found.length === 1) return found[0]!;
  const [usual, ...alsoUsual] = found.filter(({ set }) => set === '');
  const isBeside = (set: FoundSet) => set.folder === usual?.folder;
  const isTopLevel = usual?.folder === join(dirname(place), basename(place));
  if (usual && alsoUsual.length === 0 && found.every(isBeside) && (isTopLevel || usual.files.has('train'))) {
    const unused = found.filter((set) => set !== usual).map(({ set }) => set);
    return {
      ...usual,
      notes: [`ignored other data sets in ${usual.folder}: ${unused.slice(0, MAX_LISTED).join(', ')}`],
    };
  }
  const names = found.map(({ folder, set }) => (set === '' ? folder : join(folder, set))).sort();
  const more = names.length > MAX_LISTED ? ` and ${names.length - MAX_LISTED} more` : '';
  const problem = `${place} holds ${found.length} data sets: ${names.slice(0, MAX_LISTED).join(', ')}${more}`;
  const [example] = found[0]!.files.values();
  if (found.some(({ shards }) => (shards?.get('train')?.length ?? 1) > 1)) {
    const hasFolders = new Set(found.map(({ folder }) => folder)).size === found.length;
    const hint = hasFolders
      ? `give the path of one data set's folder, such as ${found[0]!.folder}`
      : 'move the shards of one data set to a separate folder';
    throw configError(search.field, problem, hint);
  }
  const isTable = found.every(({ sources }) => sources[0]!.files === tableFiles);
  const joining = isTable ? '; if they are parts of one table, name them train-1, train-2 and so on in one folder' : '';
  throw configError(
    search.field,
    problem,
    `select one by giving the path of one of its files, such as ${example}${joining}`,
  );
}

/** Returns the most specific error for a folder that has no complete data set of the requested kinds. */
function missing(files: FolderTree['files'], place: string, { sources, others, field }: Search): MurmurError {
  const forms = sources.map((source) => source.files);
  const hint =
    forms.length === 1
      ? forms[0]!.hint
      : `give the path of a folder with one of these: ${forms.map(({ description }) => description).join('; ')}`;
  for (const form of forms) {
    const { broken } = setsOf(files, form);
    if (broken === null) continue;
    const [, name] = Object.entries(form.needed).find(([part]) => !broken.files.has(part))!;
    const path = join(broken.folder, broken.set === '' ? name : `${broken.set}-${name}`);
    return missingData(field, path, hint, 'is missing from its data set');
  }
  const other = others.find(
    (source) =>
      !sources.includes(source) &&
      (files.some(({ name }) => source.files.partOf(name) !== null) || source.files.accepts?.(files)),
  );
  if (other !== undefined) {
    const fix = `found ${other.files.description}, so set data.kind=${other.name}`;
    return missingData(field, place, fix, 'holds another kind of data');
  }
  if (IMAGE_NAME.test(place) && files.some(({ folder, name }) => join(folder.path, name) === join(place))) {
    const fix = 'give a folder with one subfolder of images per class, or use murmur predict to classify this image';
    return missingData(field, place, fix, 'is a single image without a label');
  }
  const otherForm = unsupportedFormatHint(files);
  if (otherForm !== null) {
    const hasOnlyImages = files.every(({ name }) => IMAGE_NAME.test(name));
    return missingData(field, place, otherForm, hasOnlyImages ? 'has no class folders' : 'is in an unsupported format');
  }
  if (files.some(({ folder, name }) => join(folder.path, name) === join(place))) {
    const kinds = 'set data.kind=table if it holds rows, or data.kind=text if it holds plain text';
    const problem =
      extname(place) === '' ? 'has no file extension' : `has the unknown file extension ${extname(place)}`;
    return missingData(field, place, forms.length === 1 ? hint : kinds, problem);
  }
  // If the folder is empty, name one of the expected files.
  const [name] = forms.length === 1 && files.length === 0 ? Object.values(forms[0]!.needed) : [''];
  return missingData(field, join(place, name!), hint);
}
