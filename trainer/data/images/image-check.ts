import { countProgress } from '../../../src/support/progress.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { type DataLoss, requireSmallLosses } from '../data-loss.ts';
import type { Image, ImageSize } from './image.ts';
import type { ImageListing } from './image-folder.ts';
import { SUPPORTED_FORMATS } from './image-formats.ts';
import type { ImageFile } from './image-order.ts';
import { looksComplete } from './looks-complete.ts';
import { type Cause, imageLosses } from './lost-images.ts';
import { type ImageReader, openImage } from './open-image.ts';
import type { RenderedImage } from './raster.ts';
import { resized } from './resize.ts';
import { SkippedFiles } from './skipped-files.ts';

/**
 * Damage within a file shows only when it is decoded. This many random images are decoded before training, and as many
 * again for each damaged one. If 1 % are damaged, all are then decoded with a probability of 99 %.
 */
export const CHECKED_IMAGES = 500;
/** Limits the time for that sample, for as long as it has no damaged image. */
const MAX_CHECKED_PIXELS = 2 ** 25;
/** A thumbnail is kept only of an image with this many times its pixels, which bounds the memory of all. */
const MIN_REDUCTION = 4;

const UNREADABLE: Cause = {
  reason: 'that cannot be decoded',
  hint: `save them again as ${SUPPORTED_FORMATS}, or remove them`,
};

/** The images of one split, of which few enough are unreadable. */
export interface CheckedImages {
  readonly files: readonly ImageFile[];
  /**
   * Decodes an image. If it is unreadable, decodes the next one of its class instead, so that all peers keep the same
   * samples in the same places.
   *
   * @throws DATA_MISSING if too many have turned out to be unreadable
   */
  openOrReplace(index: number): Image;
  /** Returns an image in the expected size, if the check has decoded it. */
  thumbnail(index: number): Image | undefined;
}

/** Finds the unreadable images of a data set, before and during training, and refuses if too much is lost. */
export class ImageCheck {
  readonly splits: readonly CheckedImages[];
  readonly #place: string;
  readonly #listing: ImageListing;
  readonly #reader: ImageReader;
  readonly #files: readonly ImageFile[];
  /** What is wrong with each unreadable image, in the order in which they were found. */
  readonly #problems = new Map<ImageFile, string>();
  readonly #thumbnails = new Map<ImageFile, Image>();
  #foundEarly = 0;
  /** How many of the problems are known to be a small loss. */
  #accepted = 0;

  /** @param splits the images of each split that may be read */
  constructor(place: string, listing: ImageListing, reader: ImageReader, splits: readonly (readonly ImageFile[])[]) {
    this.#place = place;
    this.#listing = listing;
    this.#reader = { ...reader, onUnreadable: (file, problem) => this.#problems.set(file, problem) };
    this.#files = [...new Set(splits.flat())];
    this.splits = splits.map((files) => ({
      files,
      openOrReplace: (index) => this.#openOrReplace(files, index),
      thumbnail: (index) => this.#thumbnails.get(files[index]!),
    }));
  }

  /**
   * Returns all losses that are known before training. Throws DATA_MISSING if they are too large.
   *
   * @param size the size to which large images will probably be reduced
   */
  async run(size: ImageSize): Promise<DataLoss[]> {
    using progress = countProgress('checking the images', 'image');
    requireSmallLosses(this.#place, this.#listingLosses());
    const silent = { ...this.#reader, skipped: new SkippedFiles() };
    const complete: ImageFile[] = [];
    for (const file of this.#files) {
      if (await looksComplete(file, silent.disk)) complete.push(file);
      else openImage(file, silent);
      progress.advance();
    }
    let [damaged, pixels] = [0, 0];
    for (const [decoded, file] of seededRandom('checked images').shuffle(complete).entries()) {
      if (decoded >= (damaged + 1) * CHECKED_IMAGES || (damaged === 0 && pixels > MAX_CHECKED_PIXELS)) break;
      const image = openImage(file, silent);
      if (image === null) damaged++;
      else pixels += image.width * image.height;
      if (image !== null && damaged === 0) this.#keepThumbnail(file, image, size);
      progress.advance(0);
    }
    // A class must not turn out to be lost during training.
    for (const { files } of this.splits) {
      const readable = new Set<number>();
      for (const file of files) {
        if (readable.has(file.label)) continue;
        if (this.#thumbnails.has(file) || openImage(file, silent) !== null) readable.add(file.label);
        progress.advance(0);
      }
    }
    this.#foundEarly = this.#problems.size;
    return this.#requireSmallLosses();
  }

  lateLosses(): DataLoss[] {
    return this.#unreadable([...this.#problems.values()].slice(this.#foundEarly));
  }

  /** Saves decoding a photo twice. An image that may deserve a warning gets it when it is decoded again. */
  #keepThumbnail(file: ImageFile, image: RenderedImage, { width, height }: ImageSize): void {
    const isLarge = image.width * image.height >= MIN_REDUCTION * width * height;
    if (!isLarge || image.peak !== undefined || image.foreground !== undefined) return;
    this.#thumbnails.set(file, resized(image, width, height));
  }

  #openOrReplace(files: readonly ImageFile[], index: number): Image {
    // The loop ends, because the last unreadable image of a class is refused.
    for (let at = index; ; at = (at + 1) % files.length) {
      const file = files[at]!;
      if (file.label !== files[index]!.label) continue;
      const image = this.#problems.has(file) ? null : openImage(file, this.#reader);
      if (image !== null) return image;
      if (this.#problems.size > this.#accepted) this.#requireSmallLosses();
    }
  }

  #requireSmallLosses(): DataLoss[] {
    const classes = this.#problems.size === 0 ? [] : this.splits.flatMap(({ files }) => this.#lostClasses(files));
    const unreadable = this.#unreadable([...this.#problems.values()]).map((loss) => ({ ...loss, classes }));
    const losses = requireSmallLosses(this.#place, [...this.#listingLosses(), ...unreadable]);
    this.#accepted = this.#problems.size;
    return losses;
  }

  #lostClasses(files: readonly ImageFile[]): string[] {
    const lost = new Set(files.map(({ label }) => label));
    for (const file of files) if (!this.#problems.has(file)) lost.delete(file.label);
    return [...lost].map((label) => this.#listing.classes[label]!);
  }

  #listingLosses(): DataLoss[] {
    const { train, test, lost } = this.#listing;
    return imageLosses(lost, train.length + (test?.length ?? 0) + lost.length);
  }

  /** With a limit such as `data.train`, the total is that of the checked images. */
  #unreadable(problems: string[]): DataLoss[] {
    const { train, test, lost } = this.#listing;
    const isAll = this.#files.length === train.length + (test?.length ?? 0);
    const images = problems.sort().map((file) => ({ cause: UNREADABLE, file }));
    return imageLosses(images, this.#files.length + (isAll ? lost.length : 0));
  }
}
