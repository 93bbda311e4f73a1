import type { Image } from './image.ts';
import type { ImageFile } from './image-order.ts';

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
}
