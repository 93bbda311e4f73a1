import { dirname, join, parse, resolve } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import { LINKED } from '../discovery/linked-files.ts';
import { namesOtherSplit } from '../discovery/other-splits.ts';
import { isSystemName } from '../discovery/system-files.ts';
import { isImageName, isSupportedImageName, SUPPORTED_FORMATS } from './image-formats.ts';
import { type ImageFile, MAX_FILES } from './image-order.ts';
import type { Cause, LostImage } from './lost-images.ts';

/** Folders with these words in their names hold small copies, annotations or illustrations. */
const NOT_DATA = /(^|[^a-z])(thumb(nail)?s?|masks?|annotations?|docs?|assets|figures|examples)([^a-z]|$)/i;
/** Fewer images than this above the folders of the data probably illustrate a README. */
const MIN_STRAY_IMAGES = 4;

const UNSUPPORTED: Cause = { reason: 'in an unsupported format', hint: `convert them to ${SUPPORTED_FORMATS}` };
const BROKEN_LINK: Cause = { reason: 'that are broken links', hint: 'restore or mount their targets, or delete them' };

export interface ListedImages {
  readonly files: Iterable<Pick<ImageFile, 'folder' | 'name'>>;
  /** The cause for a supported image that is not among `files`. */
  readonly cause: Cause;
  /** The folders whose subfolders are classes. */
  readonly splits?: readonly string[];
  /** The paths of files that were found to hold images in an unsupported format, whatever their names. */
  readonly unsupported?: ReadonlySet<string>;
}

/** Finds the images below a folder that a listing has left out, although they appear to be data. */
export async function unlistedImages(disk: Disk, root: string, listed: ListedImages): Promise<LostImage[]> {
  const stems = stemsByFolder(listed.files);
  const used = withAncestors(stems.keys());
  const splits = new Set(listed.splits?.map(keyOf));
  const aboveData = withAncestors([keyOf(root), ...splits]);
  const lost: LostImage[] = [];
  const strays: LostImage[] = [];
  let left = MAX_FILES;
  const visit = async (folder: string, isLinked: boolean, lostClass: string | undefined): Promise<void> => {
    const key = keyOf(folder);
    const entries = (await disk.list(folder, left).catch(() => null)) ?? [];
    left -= entries.length;
    for (const { name, kind } of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      // An original is not lost if it lies next to its converted copy.
      if (isSystemName(name) || (kind === 'file' && stems.get(key)?.has(stemOf(name)))) continue;
      const file = join(folder, name);
      if (kind !== 'folder' && (isImageName(name) || listed.unsupported?.has(file))) {
        const own = kind === 'other' ? BROKEN_LINK : isSupportedImageName(name) ? listed.cause : UNSUPPORTED;
        const cause = isLinked && !used.has(key) ? LINKED : own;
        (aboveData.has(key) && !stems.has(key) ? strays : lost).push({ cause, file, lostClass });
      } else if (kind === 'folder' || (kind === 'other' && !isLinked)) {
        const isUsed = used.has(keyOf(file));
        const isClass = splits.has(key);
        if (!isUsed && !isClass && (NOT_DATA.test(name) || namesOtherSplit(name))) continue;
        await visit(file, isLinked || kind === 'other', isClass && !isUsed ? name : lostClass);
      }
    }
  };
  await visit(root, false, undefined);
  return strays.length < MIN_STRAY_IMAGES ? lost : [...lost, ...strays];
}

function stemsByFolder(files: ListedImages['files']): Map<string, Set<string>> {
  const byPath = Map.groupBy(files, ({ folder }) => folder);
  const stems = new Map<string, Set<string>>();
  for (const [folder, own] of byPath) {
    const known = stems.getOrInsert(keyOf(folder), new Set());
    for (const { name } of own) known.add(stemOf(name));
  }
  return stems;
}

function withAncestors(folders: Iterable<string>): Set<string> {
  const all = new Set<string>();
  for (const folder of folders) for (let path = folder; !all.has(path); path = dirname(path)) all.add(path);
  return all;
}

function keyOf(folder: string): string {
  return resolve(folder).normalize('NFC');
}

function stemOf(name: string): string {
  return parse(name).name.normalize('NFC');
}
