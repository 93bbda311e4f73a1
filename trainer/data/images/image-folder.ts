import { extname, join, sep } from 'node:path';
import { configError } from '../../../src/support/errors.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { Disk, FolderEntry } from '../../../src/system/disk.ts';
import type { FoundFile } from '../discovery/folder-tree.ts';
import { requireNoBrokenLinks } from '../discovery/linked-files.ts';
import { isSystemName } from '../discovery/system-files.ts';
import { missingData, unreadable } from '../read-file.ts';
import { detectFormat } from './detect-format.ts';
import { isImageName, isSupportedFormat, isSupportedImageName, SUPPORTED_FORMATS } from './image-formats.ts';
import { type ImageFile, inOrder, MAX_FILES } from './image-order.ts';
import type { Cause, LostImage } from './lost-images.ts';
import { SkippedFiles } from './skipped-files.ts';
import { unlistedImages } from './unlisted-images.ts';

/** How many levels of subfolders are searched within a class folder, for example for photos sorted by month. */
const MAX_DEPTH = 4;
/** Photo galleries keep small copies of a folder's images in a subfolder with such a name. */
const THUMBNAILS = /^_*thumb(nail)?s?$/i;

const named = (words: string) => new RegExp(`^(.*[^a-z])?(${words})([^a-z].*)?$`, 'is');
const TRAINING = named('train|training');
/** Name patterns for the test folder, in order of preference. The first folder that has class subfolders is used. */
const HELD_OUT = [named('test|testing'), named('val|valid|validation|dev|eval|evaluation|holdout')];

const HINT = 'put the images in one folder per class, optionally inside "train" and "test" folders';
const OUTSIDE: Cause = {
  reason: `outside the class folders or more than ${MAX_DEPTH} folders below them`,
  hint: "move them into a class folder, or out of the data set's folder",
};

/** Whether any subfolder holds image files, which suggests one folder per class. */
export function hasImages(files: readonly FoundFile[]): boolean {
  return files.some(({ folder, name }) => folder.parent !== null && isImageName(name));
}

/** The listing of an image data set. */
export interface ImageListing {
  /** The class names in label order. */
  readonly classes: readonly string[];
  readonly train: readonly ImageFile[];
  /** Null if the data set has no separate test split. */
  readonly test: readonly ImageFile[] | null;
  /** Notes on files that are not data. */
  readonly skipped: SkippedFiles;
  readonly lost: readonly LostImage[];
  /** Loads images that are embedded in a table, so that they can be opened. Undefined for images in folders. */
  load?(files: readonly ImageFile[]): Promise<void>;
}

interface ClassFolder {
  readonly name: string;
  readonly files: readonly Omit<ImageFile, 'label'>[];
}

/**
 * Lists the images and classes of a folder, like torchvision's `ImageFolder`. No image is decoded.
 *
 * @throws DATA_MISSING if there are no class folders
 */
export async function listImageFolder(disk: Disk, place: string): Promise<ImageListing> {
  const skipped = new SkippedFiles();
  const lister = new Lister(disk, skipped);
  const { path: root, folders } = await lister.descend(place);
  const [trainFolder] = await foldersOfClasses(lister, root, folders, TRAINING);
  const listing = async (train: readonly ClassFolder[], test: readonly ClassFolder[] | null) => {
    const files = [...train, ...(test ?? [])].flatMap(({ files }) => files);
    const { splits, unsupported } = lister;
    const listed = { files, cause: OUTSIDE, splits, unsupported: new Set(unsupported.keys()) };
    return { ...numbered(train, test), skipped, lost: await unlistedImages(disk, place, listed) };
  };
  if (trainFolder === undefined) return listing(await lister.classes(root), null);
  const train = await lister.classes(trainFolder.path);
  const known = new Set(train.map(({ name }) => foldCase(name)));
  const used = [trainFolder.name];
  let test: readonly ClassFolder[] | null = null;
  for (const pattern of HELD_OUT) {
    for (const { name, path } of await foldersOfClasses(lister, root, folders, pattern)) {
      // Skip a split without known classes. Keras users wrap unlabeled test images in a dummy class folder.
      if (test !== null || !(await lister.foldersIn(path)).some((each) => known.has(foldCase(each)))) continue;
      test = await lister.classes(path);
      used.push(name);
    }
  }
  for (const name of folders)
    if (!used.includes(name)) skipped.add('folders outside the training and test splits', name);
  return listing(train, test);
}

/**
 * Finds split folders that match `pattern` and have subfolders. A folder without subfolders is either a class that
 * happens to have such a name or the unlabeled test set of a competition.
 */
async function foldersOfClasses(lister: Lister, root: string, folders: readonly string[], pattern: RegExp) {
  const found: { name: string; path: string }[] = [];
  for (const name of folders.filter((name) => pattern.test(name)).sort((a, b) => a.length - b.length)) {
    const { path, folders } = await lister.descend(join(root, name));
    if (folders.length > 0) found.push({ name, path });
  }
  return found;
}

function numbered(
  train: readonly ClassFolder[],
  test: readonly ClassFolder[] | null,
): Pick<ImageListing, 'classes' | 'train' | 'test'> {
  const own = new Set(train.map(({ name }) => name));
  const others = new Set(test?.map(({ name }) => name));
  /** Maps a test class to the training class that differs only in case, unless the test split has both spellings. */
  const nameOf = (name: string) => {
    if (own.has(name)) return name;
    const alike = [...own].filter((each) => foldCase(each) === foldCase(name) && !others.has(each));
    return alike.length === 1 ? alike[0]! : name;
  };
  const classes = [...new Set([...own, ...[...others].map(nameOf)])].sort(byName);
  const numbers = new Map(classes.map((name, number) => [name, number]));
  const labeled = (folders: readonly ClassFolder[]) =>
    inOrder(folders.map(({ name, files }) => files.map((file) => ({ ...file, label: numbers.get(nameOf(name))! }))));
  return { classes, train: labeled(train), test: test && labeled(test) };
}

/** Normalizes a class name for comparison across splits. */
function foldCase(name: string): string {
  return name.normalize('NFKC').toLowerCase();
}

/** Sorts numeric names by value, and other names as Python does, so that class indices match torchvision's. */
export function byName(a: string, b: string): number {
  if (/^\d+$/.test(a) && /^\d+$/.test(b) && Number(a) !== Number(b)) return Number(a) - Number(b);
  return a < b ? -1 : 1;
}

class Lister {
  /** The folders whose subfolders were listed as classes. */
  readonly splits: string[] = [];
  /** The format of each image that is not supported, by its path. */
  readonly unsupported = new Map<string, string>();
  readonly #disk: Disk;
  readonly #skipped: SkippedFiles;
  /** Caches the few folders that are listed twice. */
  readonly #seen = new Map<string, Promise<FolderEntry[]>>();
  #left = MAX_FILES;

  constructor(disk: Disk, skipped: SkippedFiles) {
    this.#disk = disk;
    this.#skipped = skipped;
  }

  /** Skips wrapper folders that hold nothing but one subfolder, as unpacked archives often do. */
  async descend(path: string): Promise<{ path: string; folders: string[] }> {
    const entries = await this.#listOnce(path);
    const folders = foldersOf(entries);
    if (folders.length === 1 && !entries.some(({ name }) => isSupportedImageName(name))) {
      const within = await this.descend(join(path, folders[0]!));
      if (within.folders.length > 0) return within;
    }
    return { path, folders };
  }

  async foldersIn(path: string): Promise<string[]> {
    return foldersOf(await this.#listOnce(path));
  }

  /** Lists each subfolder of `path` as a class, with all images in it or below it. */
  async classes(path: string): Promise<ClassFolder[]> {
    const entries = await this.#listOnce(path);
    const classes: ClassFolder[] = [];
    this.splits.push(path);
    const links = entries.filter(({ name, kind }) => kind === 'other' && extname(name) === '');
    await requireNoBrokenLinks(
      this.#disk,
      'data.path',
      links.map(({ name }) => join(path, name)),
    );
    using progress = countProgress('listing the images', 'folder', foldersOf(entries).length);
    for (const { name, kind } of entries) {
      if (kind === 'folder') {
        const files: Omit<ImageFile, 'label'>[] = [];
        const others = await this.#collect(join(path, name), files, 0);
        progress.advance();
        // An empty folder is a class whose images are elsewhere. A folder with only other files is not a class.
        if (files.length > 0 || others === 0) classes.push({ name: name.normalize('NFC'), files });
        else this.#skipped.add('folders without a supported image', name);
      } else this.#skipped.add(isImageName(name) ? 'images outside a class folder' : 'non-image files', name);
    }
    if (classes.some(({ files }) => files.length > 0)) return classes;
    const [file, format] = [...this.unsupported].find(([file]) => file.startsWith(join(path, sep))) ?? [];
    if (file !== undefined) {
      const hint = `convert the images to ${SUPPORTED_FORMATS}`;
      throw unreadable(file, 'format', `${format} is not supported`, hint);
    }
    throw missingData('data.path', path, HINT);
  }

  /** Adds the images in a folder and its subfolders to `into`. Returns the number of other files. */
  async #collect(folder: string, into: Omit<ImageFile, 'label'>[], depth: number): Promise<number> {
    let others = 0;
    const entries = await this.#list(folder);
    const hasOriginals = entries.some(({ name }) => isSupportedImageName(name));
    for (const { name, kind } of entries) {
      if (kind === 'folder' && hasOriginals && THUMBNAILS.test(name)) {
        this.#skipped.add('thumbnail folders', join(folder, name));
      } else if (kind === 'folder' && depth < MAX_DEPTH)
        others += await this.#collect(join(folder, name), into, depth + 1);
      else if (kind === 'file' && (isSupportedImageName(name) || (await this.#sniff(folder, name)))) {
        into.push({ folder, name });
      } else others++;
    }
    return others;
  }

  /** Whether a file is a supported image despite its extension. If not, the file is recorded. */
  async #sniff(folder: string, name: string): Promise<boolean> {
    const file = join(folder, name);
    const detected = await detectFormat(this.#disk, folder, name);
    if (detected !== undefined && isSupportedFormat(detected)) return true;
    const format = detected ?? (isImageName(name) ? extname(name).slice(1).toUpperCase() : null);
    if (format === null) this.#skipped.add('non-image files', name);
    else this.unsupported.set(file, format);
    return false;
  }

  #listOnce(path: string): Promise<FolderEntry[]> {
    return this.#seen.getOrInsertComputed(path, () => this.#list(path));
  }

  /** Lists a folder in name order, without hidden files. */
  async #list(path: string): Promise<FolderEntry[]> {
    const entries = await this.#disk.list(path, this.#left + 1);
    if (entries === null) throw missingData('data.path', path, HINT);
    this.#left -= entries.length;
    if (this.#left < 0) {
      const problem = `the data set has more than ${MAX_FILES} files (the limit was reached in ${path})`;
      throw configError('data.path', problem, 'use a smaller folder');
    }
    const visible = entries.filter(({ name }) => {
      if (isSystemName(name)) this.#skipped.add('hidden files', name);
      return !isSystemName(name);
    });
    return visible.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

function foldersOf(entries: readonly FolderEntry[]): string[] {
  return entries.flatMap(({ name, kind }) => (kind === 'folder' ? [name] : []));
}
