import { basename, dirname, isAbsolute, join, relative } from 'node:path';
import { configError, type MurmurError } from '../../../src/support/errors.ts';
import type { Disk } from '../../../src/system/disk.ts';
import { unreadable } from '../read-file.ts';
import { isObject, type RecordColumn, type RecordFile } from '../records/records.ts';
import { missingShardsNote } from '../records/shards.ts';
import type { Splits } from '../tables/table-files.ts';
import { byName, type ImageListing } from './image-folder.ts';
import { isImageName } from './image-formats.ts';
import { findImageColumn, isMetadata, openImageTable, splitOfFolder } from './image-metadata.ts';
import { type ImageFile, inOrder, MAX_FILES } from './image-order.ts';
import { findLabelColumn, labelColumnNotes, noLabelColumn } from './label-column.ts';
import type { Cause, LostImage } from './lost-images.ts';
import { SkippedFiles } from './skipped-files.ts';
import { unlistedImages } from './unlisted-images.ts';

/** The memory limit for embedded images. They stay in memory because samples are read synchronously in random order. */
export const MAX_EMBEDDED_BYTES = 2 ** 32;
/** The limits on the number and length of the output names in a model file. */
const MAX_CLASSES = 65_536;
const MAX_CLASS_NAME = 200;
/** Longer strings are encoded images, not paths. */
const MAX_PATH = 4096;
const UNUSED_VALIDATION = 'the validation split, because there is a test split';
const FILE_NAME = 'file_name';
const UNLABELED: Cause = { reason: 'without a label', hint: 'label them, or remove their rows' };
const UNLISTED: Cause = {
  reason: 'that the metadata file does not list',
  hint: "add them to it, or move them out of the data set's folder",
};

/**
 * A labeled row. `folder` and `name` refer to the table and the row until `loadImages` finds the image's bytes or file.
 */
interface ImageRow extends ImageFile {
  folder: string;
  name: string;
  label: number;
  content?: Uint8Array;
  readonly table: RecordFile;
  readonly index: number;
}

/**
 * Lists the images of Parquet, JSON Lines or CSV files by reading their labels. The images are read by `load`.
 *
 * @throws CONFIG_INVALID if there is no usable label column, DATA_CORRUPT
 */
export async function imageRecords(disk: Disk, splits: Splits, target: string | undefined): Promise<ImageListing> {
  const first = await openImageTable(disk, splits.train[0]!);
  const image = findImageColumn(first)!;
  const label = findLabelColumn(first, target);
  if (label === null) throw noLabelColumn(first, target);
  const skipped = new SkippedFiles();
  skipped.notes.push(
    ...missingShardsNote(splits.train),
    ...(target === undefined ? labelColumnNotes(first, label) : []),
  );
  for (const { name, type } of first.columns) {
    if (type === 'image' && name !== image.name) skipped.add(`image columns other than ${image.name}`, name);
  }
  const reader = new LabelReader(disk, label, skipped);
  let train = await reader.read(splits.train);
  if (train.length === 0) throw invalidLabels(`the column ${label.name} in ${first.path} has no labels`);
  if (target === undefined && label.classNames === null && reader.classes.size > Math.max(20, train.length / 2)) {
    const values = `${reader.classes.size} distinct values in ${train.length} rows`;
    throw invalidLabels(`the column ${label.name} in ${first.path} has ${values}, which is too many for classes`);
  }
  let test: ImageRow[] = [];
  for (const paths of [splits.test, splits.validation].filter((paths) => paths.length > 0)) {
    if (test.length > 0) skipped.add(UNUSED_VALIDATION, paths[0]!);
    else test = await reader.read(paths);
    if (test.length > 0 && paths[0] === test[0]!.table.path) skipped.notes.push(...missingShardsNote(paths));
  }
  const all = [...train, ...test];
  if (test.length === 0 && image.name === FILE_NAME) {
    await loadImages(all, image.name);
    ({ train, test } = splitByFolder(all, skipped));
  }
  const classes = label.classNames === null ? sortClasses([...reader.classes.keys()], all) : [...reader.classes.keys()];
  return {
    classes,
    train: mixed(train, classes.length),
    test: test.length === 0 ? null : mixed(test, classes.length),
    skipped,
    lost: [...reader.lost, ...(await notInMetadata(disk, new Set(all.map(({ table }) => table))))],
    load(files) {
      const wanted = new Set(files);
      return loadImages(
        all.filter((row) => wanted.has(row)),
        image.name,
      );
    },
  };
}

class LabelReader {
  /** Maps class names to indices. The names of a `ClassLabel` come first, and then others in order of occurrence. */
  readonly classes = new Map<string, number>();
  readonly lost: LostImage[] = [];
  readonly #disk: Disk;
  readonly #column: string;
  readonly #skipped: SkippedFiles;
  #count = 0;

  constructor(disk: Disk, label: RecordColumn, skipped: SkippedFiles) {
    this.#disk = disk;
    this.#column = label.name;
    this.#skipped = skipped;
    for (const name of distinctNames(label.classNames ?? [])) this.#numberOf(name);
  }

  /** Returns the rows of a split that have a label. A split without any, as in a competition, is no loss. */
  async read(paths: readonly string[]): Promise<ImageRow[]> {
    const rows: ImageRow[] = [];
    const unlabeled: string[] = [];
    let withoutColumn: string | undefined;
    for (const path of paths) {
      const table = await openImageTable(this.#disk, path);
      const column = table.columns.find(({ name }) => name === this.#column);
      if (column === undefined) {
        withoutColumn ??= path;
        continue;
      }
      const names = column.classNames && distinctNames(column.classNames);
      const hasFileNames = table.columns.some(({ name }) => name === FILE_NAME);
      let index = 0;
      await table.read([this.#column, ...(hasFileNames ? [FILE_NAME] : [])], ([value, fileName], location) => {
        if (++this.#count > MAX_FILES) {
          throw unreadable(path, 'rows', `the data set has more than ${MAX_FILES} images`, 'use fewer shards');
        }
        const place = `${path}, ${location}`;
        const name = this.#classOf(value, names, place);
        if (name !== null) rows.push({ folder: path, name: location, label: this.#numberOf(name), table, index });
        else if (splitOfPath(String(fileName ?? '')) === 'train') unlabeled.push(place);
        else this.#skipped.add('test images without a label', place);
        index++;
        return true;
      });
    }
    if (rows.length === 0) {
      this.#skipped.add('splits without labels', paths[0]!);
      return rows;
    }
    if (withoutColumn !== undefined) {
      const problem = `the column ${this.#column} is missing`;
      throw unreadable(withoutColumn, 'columns', problem, 'give all shards the same columns');
    }
    for (const file of unlabeled) this.lost.push({ cause: UNLABELED, file });
    return rows;
  }

  /**
   * Returns the class name in a cell, or null for a missing label, which Hugging Face writes as -1 in a `ClassLabel`.
   */
  #classOf(value: unknown, names: readonly string[] | null, place: string): string | null {
    if (value === null || value === undefined || value === '' || Number.isNaN(value)) return null;
    if (typeof value === 'string') return value.trim().normalize('NFC');
    if (typeof value === 'boolean') return String(value);
    if (typeof value === 'object' || !Number.isInteger(Number(value))) {
      throw invalidLabels(`${this.#column} in ${place} is neither a name nor an integer`);
    }
    if (names === null) return String(value);
    if (Number(value) < 0) return null;
    const name = names[Number(value)];
    if (name !== undefined) return name;
    throw invalidLabels(`${this.#column} in ${place} is ${value}, but there are ${names.length} class names`);
  }

  #numberOf(name: string): number {
    const known = this.classes.get(name);
    if (known !== undefined) return known;
    if (this.classes.size === MAX_CLASSES) throw invalidLabels(`${this.#column} has more than ${MAX_CLASSES} classes`);
    if (name.length > MAX_CLASS_NAME) {
      throw invalidLabels(`${this.#column} has a value of more than ${MAX_CLASS_NAME} characters`);
    }
    this.classes.set(name, this.classes.size);
    return this.classes.size - 1;
  }
}

/** One metadata file may list the images of several splits, as in `train/1.png` and `test/2.png`. */
function splitByFolder(rows: ImageRow[], skipped: SkippedFiles): Record<'train' | 'test', ImageRow[]> {
  const splits = { train: [] as ImageRow[], validation: [] as ImageRow[], test: [] as ImageRow[] };
  for (const row of rows) splits[splitOfPath(relative(dirname(row.table.path), row.folder))].push(row);
  const { train, validation, test } = splits;
  if (train.length === 0) return { train: rows, test: [] };
  if (test.length === 0) return { train, test: validation };
  if (validation.length > 0) skipped.add(UNUSED_VALIDATION, validation[0]!.folder);
  return { train, test };
}

function splitOfPath(path: string): keyof Splits {
  return (
    path
      .split(/[/\\]/)
      .map(splitOfFolder)
      .find((split) => split !== null) ?? 'train'
  );
}

/** Finds the images in the folders of metadata files for which these have no row. */
async function notInMetadata(disk: Disk, tables: Iterable<RecordFile>): Promise<LostImage[]> {
  const lost: LostImage[][] = [];
  for (const table of tables) {
    if (!isMetadata(table.path)) continue;
    // Columns such as mask_file_name list images too.
    const columns = table.columns.filter(({ name, type }) => type === 'image' || name.endsWith(FILE_NAME));
    const files: Pick<ImageFile, 'folder' | 'name'>[] = [];
    await table.read(
      columns.map(({ name }) => name),
      (cells) => {
        for (const cell of cells) {
          const { folder, name } = sourceOf(cell, table.path);
          if (folder !== undefined && name !== undefined) files.push({ folder, name });
        }
        return true;
      },
    );
    lost.push(await unlistedImages(disk, dirname(table.path), { files, cause: UNLISTED }));
  }
  return lost.flat();
}

/** Makes class names unique. A repeated name, such as "crane" in ImageNet, gets its class index as a suffix. */
export function distinctNames(names: readonly string[]): string[] {
  const distinct = new Set<string>();
  for (const [number, name] of names.entries()) {
    const normalized = name.normalize('NFC');
    distinct.add(distinct.has(normalized) ? `${normalized} (${number})` : normalized);
  }
  return [...distinct];
}

/** Sorts the class names in the same way as class folders, and renumbers the rows' labels to match. */
function sortClasses(names: readonly string[], rows: readonly ImageRow[]): string[] {
  const sorted = [...names].sort(byName);
  const numbers = new Map(sorted.map((name, number) => [name, number]));
  for (const row of rows) row.label = numbers.get(names[row.label]!)!;
  return sorted;
}

/** Interleaves rows that are sorted by class, as the images of class folders are. */
function mixed(rows: readonly ImageRow[], classes: number): readonly ImageFile[] {
  const runs = rows.filter((row, at) => row.label !== rows[at - 1]?.label).length;
  if (runs > classes) return rows;
  const byClass = Array.from({ length: classes }, (): ImageRow[] => []);
  for (const row of rows) byClass[row.label]!.push(row);
  return inOrder(byClass);
}

/** Sets the bytes or the file path of each row's image. `rows` must be in file order. */
async function loadImages(rows: readonly ImageRow[], column: string): Promise<void> {
  let bytes = 0;
  let next = 0;
  while (next < rows.length) {
    const { table } = rows[next]!;
    if (!table.columns.some(({ name }) => name === column)) {
      throw unreadable(table.path, 'columns', `the column ${column} is missing`, 'give all shards the same columns');
    }
    let index = 0;
    await table.read([column], ([value]) => {
      if (index++ < rows[next]!.index) return true;
      const row = rows[next++]!;
      Object.assign(row, sourceOf(value, table.path));
      bytes += row.content?.length ?? 0;
      if (bytes > MAX_EMBEDDED_BYTES) {
        const problem = `the images up to ${table.path} take more than ${MAX_EMBEDDED_BYTES / 2 ** 30} GiB of memory`;
        const hint = 'set data.train and data.test to use fewer images, or save the images in one folder per class';
        throw configError('data.train', problem, hint);
      }
      return rows[next]?.table === table;
    });
    if (rows[next]?.table === table)
      throw unreadable(table.path, 'rows', 'the file changed while it was being read', 'try again');
  }
}

/**
 * Returns the image that a cell refers to. The cell can hold bytes, base64, a path relative to the table, or Hugging
 * Face's `{bytes, path}`.
 */
export function sourceOf(cell: unknown, table: string): Partial<ImageFile> {
  const value = isObject(cell) && !(cell instanceof Uint8Array) ? (cell['bytes'] ?? cell['path']) : cell;
  // Copy the bytes, so that the Parquet page that holds the cell can be freed.
  if (value instanceof Uint8Array) return { content: new Uint8Array(value) };
  if (typeof value !== 'string' || value === '') return { content: new Uint8Array() };
  const isEncoded = /^(data:image\/|iVBORw0KGg|\/9j\/|UklGR|Qk[0-3])/.test(value) && !isImageName(value);
  if (isEncoded || value.length > MAX_PATH)
    return { content: Buffer.from(value.slice(value.indexOf(',') + 1), 'base64') };
  const portable = value.replaceAll('\\', '/');
  const path = isAbsolute(portable) ? portable : join(dirname(table), portable);
  return { folder: dirname(path), name: basename(path) };
}

function invalidLabels(problem: string): MurmurError {
  const hint = 'set it to a column that holds one class per image';
  return configError('data.target', problem, hint);
}
