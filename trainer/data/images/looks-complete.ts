import { join } from 'node:path';
import type { Disk, LargeFile } from '../../../src/system/disk.ts';
import { normalizeJpeg } from './decoders/jpeg-segments.ts';
import { imageFormat } from './image-formats.ts';
import type { ImageFile } from './image-order.ts';
import { MAX_FILE_BYTES } from './open-image.ts';

/** This many bytes at each end of a file hold its signature, its declared length and its end marker. */
const END_BYTES = 32;
const JPEG_END = Buffer.of(0xff, 0xd9);
const WEBP_FLAGS_AT = 20;
const WEBP_ANIMATED = 2;

/**
 * Whether a file starts and ends like an image in a supported format. This is far faster than decoding, and finds
 * missing, empty, truncated and misnamed files. A file that fails may still be readable.
 */
export async function looksComplete({ folder, name, content }: ImageFile, disk: Disk): Promise<boolean> {
  try {
    const file = content === undefined ? await disk.open(join(folder, name)) : embedded(content);
    return file !== null && file.size <= MAX_FILE_BYTES && hasBothEnds(file);
  } catch {
    return false;
  }
}

function embedded(content: Uint8Array): Omit<LargeFile, 'path'> {
  return { size: content.length, read: (from, length) => content.subarray(from, from + length) };
}

function hasBothEnds({ size, read }: Omit<LargeFile, 'path'>): boolean {
  if (size < END_BYTES) return false;
  const head = Buffer.from(read(0, END_BYTES));
  const tail = () => Buffer.from(read(size - END_BYTES, END_BYTES));
  switch (imageFormat(head)) {
    case 'PNG':
      return tail().includes('IEND');
    case 'JPEG':
      // Phones append videos and other data to their photos.
      return tail().includes(JPEG_END) || normalizeJpeg(read(0, size)).isTerminated;
    case 'WebP':
      return head.readUInt32LE(4) + 8 <= size && !(head.includes('VP8X') && head[WEBP_FLAGS_AT]! & WEBP_ANIMATED);
    case 'BMP':
      return head.readUInt32LE(2) === size;
    default:
      return false;
  }
}
