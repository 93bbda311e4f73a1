import { join } from 'node:path';
import type { Disk } from '../../../src/system/disk.ts';
import { imageFormat, SIGNATURE_BYTES } from './image-formats.ts';

/** Annotation files often accompany every image, and tables can start like one. They are not opened. */
const SIDECAR = /\.(txt|xml|jsonl?|[ct]sv|md|ya?ml|xmp|npy|mat)$/i;

/** Returns the image format of a file by its content, or undefined if it is not an image. */
export async function detectFormat(disk: Disk, folder: string, name: string): Promise<string | undefined> {
  const file = SIDECAR.test(name) ? null : await disk.open(join(folder, name)).catch(() => null);
  return file === null ? undefined : imageFormat(file.read(0, Math.min(file.size, SIGNATURE_BYTES)));
}
