import { MurmurError } from '../../../src/support/errors.ts';
import type { Split } from '../dataset.ts';
import { type Image, withChannels } from './image.ts';
import { SUPPORTED_FORMATS } from './image-formats.ts';
import type { ImageFile } from './image-order.ts';
import { type ImageReader, openImage } from './open-image.ts';
import { resized } from './resize.ts';

/** The number of substitutes that are tried for an unreadable image before giving an error. */
const MAX_TRIES = 100;
/**
 * The size of the cache of decoded images, which holds 43,000 RGB images of 64 x 64. Others are decoded on every read.
 */
const MAX_CACHE_BYTES = 2 ** 29;

/** The size, channels and normalization that every image is converted to. */
export interface ImageShape {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
  /** One lookup table per channel that maps a byte to its normalized value. */
  readonly numbers: readonly Float32Array[];
}

/** A split of encoded images. Each image is decoded when it is first read. */
export class ImageSplit implements Split {
  readonly count: number;
  readonly labels: Int32Array;
  readonly #files: readonly ImageFile[];
  readonly #reader: ImageReader;
  readonly #form: ImageShape;
  readonly #kept = new Map<number, Uint8Array>();
  readonly #broken = new Set<number>();
  #room = MAX_CACHE_BYTES;

  /** @param opened the images that are already decoded, by index. Null marks an unreadable image. */
  constructor(
    files: readonly ImageFile[],
    reader: ImageReader,
    form: ImageShape,
    opened: ReadonlyMap<number, Image | null>,
  ) {
    this.count = files.length;
    this.labels = Int32Array.from(files, ({ label }) => label);
    this.#files = files;
    this.#reader = reader;
    this.#form = form;
    for (const [index, image] of opened) {
      if (image === null) this.#broken.add(index);
      else this.#keep(index, image);
    }
  }

  read(index: number, into: Float32Array, offset: number): void {
    const { channels, numbers } = this.#form;
    const pixels = this.#pixelsOf(index);
    for (let channel = 0; channel < channels; channel++) {
      const ofChannel = numbers[channel]!;
      for (let at = channel; at < pixels.length; at += channels) into[offset + at] = ofChannel[pixels[at]!]!;
    }
  }

  #pixelsOf(index: number): Uint8Array {
    return this.#kept.get(index) ?? this.#keep(index, this.#readableImage(index));
  }

  #keep(index: number, image: Image): Uint8Array {
    const { height, width, channels } = this.#form;
    const { pixels } = resized(withChannels(image, channels), width, height);
    if (pixels.length <= this.#room) {
      this.#room -= pixels.length;
      this.#kept.set(index, pixels);
    }
    return pixels;
  }

  /**
   * Decodes an image. If it is unreadable, uses the next image of the same class, so that one bad file cannot stop a
   * run.
   */
  #readableImage(index: number): Image {
    for (let step = 0, tries = 0; step < this.count && tries < MAX_TRIES; step++) {
      const at = (index + step) % this.count;
      if (this.labels[at] !== this.labels[index]) continue;
      tries++;
      if (this.#broken.has(at)) continue;
      const image = openImage(this.#files[at]!, this.#reader);
      if (image !== null) return image;
      this.#broken.add(at);
    }
    const { folder } = this.#files[index]!;
    const reason = this.#reader.skipped.notes.find((note) => note.includes('unreadable images'));
    const problem = `no image of this class could be decoded: ${reason}`;
    throw new MurmurError({
      code: 'DATA_CORRUPT',
      file: folder,
      field: 'images',
      problem,
      hint: `save them as ${SUPPORTED_FORMATS}`,
    });
  }
}
