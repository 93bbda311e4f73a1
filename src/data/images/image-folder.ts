import { extname, join } from 'node:path';
import type { Disk, FolderEntry } from '../../support/disk.ts';
import { MurmurError } from '../../support/errors.ts';
import type { FoundFile } from '../discovery/folder-tree.ts';
import { isSystemName } from '../discovery/system-files.ts';
import {
  isImageName,
  isSupportedFormat,
  isSupportedImageName,
  pictureFormat,
  SIGNATURE_BYTES,
  SUPPORTED_FORMATS,
} from './image-formats.ts';
import { inOrder, type PictureFile } from './image-order.ts';
import { LeftOut } from './skipped-files.ts';

/** The most files of a data set: ImageNet has 1.3 million. */
export const MAX_FILES = 4_000_000;
/** Folders within that of a class are looked into so deep: photos by month, say. */
const MAX_DEPTH = 4;
/** Annotations often lie beside every image, and are not worth opening. */
const SIDECAR = /\.(txt|xml|jsonl?|csv|md|ya?ml|xmp|npy|mat)$/i;

const named = (words: string) => new RegExp(`^(.*[^a-z])?(${words})([^a-z].*)?$`, 'i');
const TRAINING = named('train|training');
/** By which of them a network is scored, the first that has classes. */
const HELD_OUT = [named('test|testing'), named('val|valid|validation|dev|eval|evaluation|holdout')];

const HINT = 'make a folder for each class and put its pictures there, in folders "train" and "test" or without';

/** Whether a folder with these files is one of pictures by class. */
export function hasPictures(files: readonly FoundFile[]): boolean {
  return files.some(({ folder, name }) => folder.parent !== null && isImageName(name));
}

/** Pictures in folders by class. */
export interface PictureFolder {
  /** In the order of their numbers. */
  readonly classes: readonly string[];
  readonly train: readonly PictureFile[];
  /** Null where the folder has none apart from the others. */
  readonly test: readonly PictureFile[] | null;
  readonly leftOut: LeftOut;
  /** Makes these images ready to be opened. Absent if they are files in folders, which always are. */
  load?(files: readonly PictureFile[]): Promise<void>;
}

interface ClassFolder {
  readonly name: string;
  readonly files: readonly Omit<PictureFile, 'label'>[];
}

/**
 * Lists the pictures of a folder as torchvision's `ImageFolder` does. None is opened.
 *
 * @throws DATA_MISSING where there are no folders by class
 */
export async function pictureFolder(disk: Disk, place: string): Promise<PictureFolder> {
  const leftOut = new LeftOut();
  const lister = new Lister(disk, leftOut);
  const { path: root, folders } = await lister.descend(place);
  const [trainFolder] = await foldersOfClasses(lister, root, folders, TRAINING);
  if (trainFolder === undefined) return numbered(await lister.classes(root), null, leftOut);
  const train = await lister.classes(trainFolder.path);
  const known = new Set(train.map(({ name }) => foldCase(name)));
  const used = [trainFolder.name];
  let test: readonly ClassFolder[] | null = null;
  for (const pattern of HELD_OUT) {
    for (const { name, path } of await foldersOfClasses(lister, root, folders, pattern)) {
      // Keras wants a folder around pictures whose class nobody tells.
      if (test !== null || !(await lister.foldersIn(path)).some((each) => known.has(foldCase(each)))) continue;
      test = await lister.classes(path);
      used.push(name);
    }
  }
  for (const name of folders) if (!used.includes(name)) leftOut.add('folders beside those that are used', name);
  return numbered(train, test, leftOut);
}

/** Folders of such a name that hold folders: a class may have the name, too, and a competition's test pictures lie in none. */
async function foldersOfClasses(lister: Lister, root: string, folders: readonly string[], pattern: RegExp) {
  const found: { name: string; path: string }[] = [];
  for (const name of folders.filter((name) => pattern.test(name)).sort((a, b) => a.length - b.length)) {
    const { path, folders } = await lister.descend(join(root, name));
    if (folders.length > 0) found.push({ name, path });
  }
  return found;
}

function numbered(train: readonly ClassFolder[], test: readonly ClassFolder[] | null, leftOut: LeftOut): PictureFolder {
  const own = new Set(train.map(({ name }) => name));
  const others = new Set(test?.map(({ name }) => name));
  /** Test folders in other letters than the training ones are the same class, unless there are both. */
  const nameOf = (name: string) => {
    if (own.has(name)) return name;
    const alike = [...own].filter((each) => foldCase(each) === foldCase(name) && !others.has(each));
    return alike.length === 1 ? alike[0]! : name;
  };
  const classes = [...new Set([...own, ...[...others].map(nameOf)])].sort(byName);
  const numbers = new Map(classes.map((name, number) => [name, number]));
  const labeled = (folders: readonly ClassFolder[]) =>
    inOrder(folders.map(({ name, files }) => files.map((file) => ({ ...file, label: numbers.get(nameOf(name))! }))));
  return { classes, train: labeled(train), test: test && labeled(test), leftOut };
}

/** The form in which class names are compared across splits. */
function foldCase(name: string): string {
  return name.normalize('NFKC').toLowerCase();
}

/** Numbers by their size, as they were meant; names as Python sorts them, so that classes have torchvision's numbers. */
export function byName(a: string, b: string): number {
  if (/^\d+$/.test(a) && /^\d+$/.test(b) && Number(a) !== Number(b)) return Number(a) - Number(b);
  return a < b ? -1 : 1;
}

class Lister {
  readonly #disk: Disk;
  readonly #leftOut: LeftOut;
  /** Of the few folders that are looked at twice. */
  readonly #seen = new Map<string, Promise<FolderEntry[]>>();
  #left = MAX_FILES;
  /** The first image in a format that is not decoded. */
  #unsupported: { readonly file: string; readonly format: string } | null = null;

  constructor(disk: Disk, leftOut: LeftOut) {
    this.#disk = disk;
    this.#leftOut = leftOut;
  }

  /** The folder, or the one in it where that is all it holds, as archives have it. */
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

  /** Each folder of `path` with the pictures in and below it. */
  async classes(path: string): Promise<ClassFolder[]> {
    const entries = await this.#listOnce(path);
    const classes: ClassFolder[] = [];
    for (const { name, kind } of entries) {
      if (kind === 'folder') {
        const files: Omit<PictureFile, 'label'>[] = [];
        const others = await this.#collect(join(path, name), files, 0);
        // An empty folder is a class of which there are pictures elsewhere; one of texts is none.
        if (files.length > 0 || others === 0) classes.push({ name: name.normalize('NFC'), files });
        else this.#leftOut.add('folders without a supported image', name);
      } else this.#leftOut.add(isImageName(name) ? 'pictures in no folder of a class' : 'other files', name);
    }
    if (classes.some(({ files }) => files.length > 0)) return classes;
    if (this.#unsupported !== null) {
      const { file, format } = this.#unsupported;
      const hint = `convert the images to ${SUPPORTED_FORMATS}`;
      throw new MurmurError({
        code: 'DATA_CORRUPT',
        file,
        field: 'format',
        problem: `${format} is not supported`,
        hint,
      });
    }
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: HINT });
  }

  /** Adds the pictures of a folder to `into`, and gives the number of other files. */
  async #collect(folder: string, into: Omit<PictureFile, 'label'>[], depth: number): Promise<number> {
    let others = 0;
    for (const { name, kind } of await this.#list(folder)) {
      if (kind === 'folder' && depth < MAX_DEPTH) others += await this.#collect(join(folder, name), into, depth + 1);
      else if (kind === 'file' && (isSupportedImageName(name) || (await this.#sniff(folder, name)))) {
        into.push({ folder, name });
      } else {
        others++;
        if (kind !== 'file') this.#leftOut.add('links to folders, or folders too deep', name);
      }
    }
    return others;
  }

  /** Whether a file is a supported image in spite of its name. If not, it is noted as skipped. */
  async #sniff(folder: string, name: string): Promise<boolean> {
    const file = join(folder, name);
    const opened = SIDECAR.test(name) ? null : await this.#disk.open(file).catch(() => null);
    const detected = pictureFormat(opened?.read(0, Math.min(opened.size, SIGNATURE_BYTES)) ?? new Uint8Array());
    if (detected !== undefined && isSupportedFormat(detected)) return true;
    const format = detected ?? (isImageName(name) ? extname(name).slice(1).toUpperCase() : null);
    if (format === null) this.#leftOut.add('other files', name);
    else {
      this.#unsupported ??= { file, format };
      this.#leftOut.add(`${format} images, which must be converted to ${SUPPORTED_FORMATS}`, file);
    }
    return false;
  }

  #listOnce(path: string): Promise<FolderEntry[]> {
    const seen = this.#seen.get(path) ?? this.#list(path);
    this.#seen.set(path, seen);
    return seen;
  }

  /** By name; without what is hidden. */
  async #list(path: string): Promise<FolderEntry[]> {
    const entries = await this.#disk.list(path, this.#left + 1);
    if (entries === null) throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint: HINT });
    this.#left -= entries.length;
    if (this.#left < 0) {
      const problem = `${path} and the folders before it hold more than ${MAX_FILES} files`;
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.path', problem, hint: 'name a folder with fewer' });
    }
    const visible = entries.filter(({ name }) => {
      if (isSystemName(name)) this.#leftOut.add('hidden files', name);
      return !isSystemName(name);
    });
    return visible.sort((a, b) => (a.name < b.name ? -1 : 1));
  }
}

function foldersOf(entries: readonly FolderEntry[]): string[] {
  return entries.flatMap(({ name, kind }) => (kind === 'folder' ? [name] : []));
}
