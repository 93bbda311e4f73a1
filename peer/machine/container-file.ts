import type { Hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { readContainer, type StoredContainer } from '../../src/formats/mur/read-container.ts';
import { MurmurError } from '../../src/support/errors.ts';

/**
 * Reads a `.mur` file.
 *
 * @param hash fed with all of its bytes
 * @throws FILE_INVALID
 */
export async function openContainer(path: string, hash?: Hash): Promise<StoredContainer> {
  try {
    return await readContainer(path, piecesOf(path, hash));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (error instanceof MurmurError || code === undefined) throw error;
    const problem = `cannot be read (${code})`;
    throw new MurmurError({ code: 'FILE_INVALID', file: path, field: 'file', problem, hint: 'name a .mur file' });
  }
}

async function* piecesOf(path: string, hash: Hash | undefined): AsyncGenerator<Uint8Array> {
  for await (const piece of createReadStream(path)) {
    hash?.update(piece);
    yield piece;
  }
}
