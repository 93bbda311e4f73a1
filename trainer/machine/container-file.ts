import type { Hash } from 'node:crypto';
import { createReadStream, statSync } from 'node:fs';
import { unreadableFile } from '../../src/formats/mur/file-errors.ts';
import { readContainer, type StoredContainer } from '../formats/mur/read-container.ts';

const READ_BYTES = 2 ** 20;

/**
 * Reads a `.mur` model file.
 *
 * @param hash If given, it is updated with every byte of the file.
 * @throws FILE_INVALID
 */
export async function openContainer(path: string, hash?: Hash): Promise<StoredContainer> {
  try {
    return await readContainer(path, readChunks(path, hash), statSync(path).size);
  } catch (error) {
    throw unreadableFile(path, error);
  }
}

async function* readChunks(path: string, hash: Hash | undefined): AsyncGenerator<Uint8Array> {
  for await (const chunk of createReadStream(path, { highWaterMark: READ_BYTES })) {
    hash?.update(chunk);
    yield chunk;
  }
}
