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

/**
 * A split of encoded images. Each image is decoded when it is first read.
 * @param places the indices of the split's samples in `images`
 * @param opened the images that are already decoded, by their index in `images`
 */
export function imageSplit(
  images: CheckedImages,
  places: Uint32Array,
  { height, width, channels, numbers }: ImageShape,
  opened: ReadonlyMap<number, Image>,
): Split {
  const kept = new Map<number, Uint8Array>();
  let room = MAX_CACHE_BYTES;
  const keep = (place: number, image: Image) => {
    const { pixels } = resized(withChannels(image, channels), width, height);
    if (pixels.length <= room) {
      room -= pixels.length;
      kept.set(place, pixels);
    }
    return pixels;
  };
  const thumbnail = (place: number) => {
    const image = images.thumbnail(place);
    return image?.height === height && image.width === width && image.channels === channels ? image : undefined;
  };
  const pixelsOf = (place: number) => kept.get(place) ?? keep(place, thumbnail(place) ?? images.openOrReplace(place));

  for (const [place, image] of opened) keep(place, image);
  return {
    count: places.length,
    labels: Int32Array.from(places, (place) => images.files[place]!.label),
    read: (index, into, offset) => writeNormalized(pixelsOf(places[index]!), numbers, into, offset),
  };
}
