import { MurmurError } from '../../support/errors.ts';
import type { Split } from '../dataset.ts';
import { type Picture, withChannels } from './image.ts';
import { SUPPORTED_FORMATS } from './image-formats.ts';
import type { PictureFile } from './image-order.ts';
import { openPicture, type PictureReader } from './open-image.ts';
import { resized } from './resize.ts';

/** The number of substitutes that are tried for an unreadable image before giving an error. */
const MAX_TRIES = 100;
/**
 * The size of the cache of decoded images, which holds 43,000 RGB images of 64 x 64. Others are decoded on every read.
 */
const MAX_KEPT_BYTES = 2 ** 29;

/** The size, channels and normalization that every image is converted to. */
export interface PictureForm {
  readonly height: number;
  readonly width: number;
  readonly channels: 1 | 3;
  /** One lookup table per channel that maps a byte to its normalized value. */
  readonly numbers: readonly Float32Array[];
}

/** A split of encoded images. Each image is decoded when it is first read. */
export class PictureSplit implements Split {
  readonly count: number;
  readonly labels: Int32Array;
  readonly #files: readonly PictureFile[];
  readonly #reader: PictureReader;
  readonly #form: PictureForm;
  readonly #kept = new Map<number, Uint8Array>();
  readonly #broken = new Set<number>();
  #room = MAX_KEPT_BYTES;

  /** @param opened the images that are already decoded, by index. Null marks an unreadable image. */
  constructor(
    files: readonly PictureFile[],
    reader: PictureReader,
    form: PictureForm,
    opened: ReadonlyMap<number, Picture | null>,
  ) {
    this.count = files.length;
    this.labels = Int32Array.from(files, ({ label }) => label);
    this.#files = files;
    this.#reader = reader;
    this.#form = form;
    for (const [index, picture] of opened) {
      if (picture === null) this.#broken.add(index);
      else this.#keep(index, picture);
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
    return this.#kept.get(index) ?? this.#keep(index, this.#soundPicture(index));
  }

  #keep(index: number, picture: Picture): Uint8Array {
    const { height, width, channels } = this.#form;
    const { pixels } = resized(withChannels(picture, channels), width, height);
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
  #soundPicture(index: number): Picture {
    for (let step = 0, tries = 0; step < this.count && tries < MAX_TRIES; step++) {
      const at = (index + step) % this.count;
      if (this.labels[at] !== this.labels[index]) continue;
      tries++;
      if (this.#broken.has(at)) continue;
      const picture = openPicture(this.#files[at]!, this.#reader);
      if (picture !== null) return picture;
      this.#broken.add(at);
    }
    const { folder } = this.#files[index]!;
    const reason = this.#reader.leftOut.notes.find((note) => note.includes('unreadable images'));
    const problem = `no image of this class could be decoded: ${reason}`;
    throw new MurmurError({
      code: 'DATA_CORRUPT',
      file: folder,
      field: 'pictures',
      problem,
      hint: `save them as ${SUPPORTED_FORMATS}`,
    });
  }
}
