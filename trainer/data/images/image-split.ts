import type { Split } from '../dataset.ts';
import { type Image, withChannels } from './image.ts';
import type { CheckedImages } from './image-check.ts';
import { writeNormalized } from './normalization.ts';
import { resized } from './resize.ts';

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
  readonly #images: CheckedImages;
  readonly #places: Uint32Array;
  readonly #form: ImageShape;
  readonly #kept = new Map<number, Uint8Array>();
  #room = MAX_CACHE_BYTES;

  /**
   * @param places the indices of the split's samples in `images`
   * @param opened the images that are already decoded, by their index in `images`
   */
  constructor(images: CheckedImages, places: Uint32Array, form: ImageShape, opened: ReadonlyMap<number, Image>) {
    this.count = places.length;
    this.labels = Int32Array.from(places, (place) => images.files[place]!.label);
    this.#images = images;
    this.#places = places;
    this.#form = form;
    for (const [place, image] of opened) this.#keep(place, image);
  }

  read(index: number, into: Float32Array, offset: number): void {
    writeNormalized(this.#pixelsOf(this.#places[index]!), this.#form.numbers, into, offset);
  }

  #pixelsOf(place: number): Uint8Array {
    return this.#kept.get(place) ?? this.#keep(place, this.#thumbnail(place) ?? this.#images.openOrReplace(place));
  }

  #thumbnail(place: number): Image | undefined {
    const { height, width, channels } = this.#form;
    const image = this.#images.thumbnail(place);
    return image?.height === height && image.width === width && image.channels === channels ? image : undefined;
  }

  #keep(place: number, image: Image): Uint8Array {
    const { height, width, channels } = this.#form;
    const { pixels } = resized(withChannels(image, channels), width, height);
    if (pixels.length <= this.#room) {
      this.#room -= pixels.length;
      this.#kept.set(place, pixels);
    }
    return pixels;
  }
}
