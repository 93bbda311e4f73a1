import { join } from 'node:path';
import { nonnegativeMaximum } from '../../src/kernels/standardize.ts';
import { configError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import { isSystemName } from '../data/discovery/system-files.ts';
import { type DecodeImage, imageDecoder } from '../data/images/decode.ts';
import { detectFormat } from '../data/images/detect-format.ts';
import { withChannels } from '../data/images/image.ts';
import { isImageName } from '../data/images/image-formats.ts';
import { MAX_FILES } from '../data/images/image-order.ts';
import { openImage } from '../data/images/open-image.ts';
import { resized } from '../data/images/resize.ts';
import { SkippedFiles } from '../data/images/skipped-files.ts';
import { textFinder } from '../data/tables/table-samples.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { type ImageInput, pixelWriter, whiteLevel } from './pixel-writer.ts';
import type { InputSamples, SampleIds } from './samples.ts';

/** The number of images that are inspected to decide whether pixels range up to 1 or up to 255. */
const INSPECTED_IMAGES = 16;

export interface ImageLocation {
  /** The encoded image, if it is embedded in a table. */
  readonly content?: Uint8Array;
  readonly folder: string;
  readonly name: string;
  /** The path relative to the input folder. */
  readonly path: string;
  /** The name of the parent folder, which is used as the label. */
  readonly className: string | null;
}

export interface ImageList {
  readonly images: readonly ImageLocation[];
  readonly ids: SampleIds;
  /** Notes on what the listing has left out. */
  readonly skipped?: SkippedFiles;
}

/** Lists an image file, or all images below a folder. Subfolders that are named after classes provide the labels. */
export async function imageFiles(path: string, disk: Disk): Promise<ImageList> {
  const skipped = new SkippedFiles();
  const images = (await listImages(path, disk, skipped)) ?? [{ folder: '', name: path, path, className: null }];
  return { images, ids: { name: 'file', values: images.map((image) => image.path) }, skipped };
}

/** Decodes and scales images as in training. */
export async function imageSamples(
  { preparation }: Usage,
  input: ImageInput,
  { images: files, ids, skipped = new SkippedFiles() }: ImageList,
  disk: Disk,
): Promise<InputSamples> {
  const classOf = textFinder(preparation.outputs ?? []);
  const decode = await imageDecoder();
  const open = openerOf(disk, decode, input);
  const looked = files.slice(0, INSPECTED_IMAGES).map((file) => open(file, new SkippedFiles())?.pixels);
  const brightest = Math.max(0, ...looked.map((pixels) => (pixels === undefined ? 0 : nonnegativeMaximum(pixels))));
  const write = pixelWriter(input, whiteLevel(brightest));
  const [height, width, channels] = input.shape;
  return {
    count: files.length,
    name: (index) => files[index]!.path,
    ids,
    read(index, into, offset) {
      const image = open(files[index]!, skipped);
      if (image === null) return false;
      write(resized(withChannels(image, channels === 1 ? 1 : 3), width, height).pixels, 0, into, offset);
      return true;
    },
    right(index) {
      const { className } = files[index]!;
      const place = className === null ? -1 : classOf(className);
      return place < 0 ? null : [place];
    },
    notes: skipped.notes,
  };
}

function openerOf(disk: Disk, decode: DecodeImage, rendering: ImageInput) {
  return (file: ImageLocation, skipped: SkippedFiles) =>
    openImage(
      { ...file, label: 0 },
      { disk, decode, skipped, rendering, onUnreadable: (_, problem) => skipped.add('unreadable images', problem) },
    );
}

/** Lists the images below a folder in natural sort order. Returns null if the path is not a folder. */
async function listImages(root: string, disk: Disk, skipped: SkippedFiles): Promise<ImageLocation[] | null> {
  const found: ImageLocation[] = [];
  const visit = async (folder: string, path: string, className: string | null): Promise<boolean> => {
    const entries = await disk.list(folder, MAX_FILES + 1);
    if (found.length + (entries?.length ?? 0) > MAX_FILES)
      throw configError('PATH', `${root} has more than ${MAX_FILES} files`, 'pass one subfolder at a time');
    const order = new Intl.Collator('en', { numeric: true });
    for (const { name, kind } of (entries ?? []).sort((a, b) => order.compare(a.name, b.name))) {
      if (isSystemName(name)) continue;
      const place = path === '' ? name : `${path}/${name}`;
      if (kind === 'folder') await visit(join(folder, name), place, name.normalize('NFC'));
      else if (isImageName(name) || (await detectFormat(disk, folder, name)) !== undefined)
        found.push({ folder, name, path: place, className });
      else if (kind === 'other') skipped.add('links to folders, which must be passed themselves', place);
    }
    return entries !== null;
  };
  return (await visit(root, '', null)) ? found : null;
}
