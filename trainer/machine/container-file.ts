import type { Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { MurmurError } from '../../src/support/errors.ts';
import { readContainer, type StoredContainer } from '../formats/mur/read-container.ts';

/**
 * Reads a `.mur` model file.
 *
 * @param hash If given, it is updated with every byte of the file.
 * @throws FILE_INVALID
 */
export async function openContainer(path: string, hash?: Hash): Promise<StoredContainer> {
  try {
    return await readContainer(path, readChunks(path, hash));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof MurmurError || code === undefined) throw error;
    const problem = `cannot be read (${code})`;
    const hint = 'pass the path of a readable .mur file';
    throw new MurmurError({ code: 'FILE_INVALID', file: path, field: 'file', problem, hint });
  }
}

async function* readChunks(path: string, hash: Hash | undefined): AsyncGenerator<Uint8Array> {
  for await (const chunk of createReadStream(path)) {
    hash?.update(chunk);
    yield chunk;
  }
}
