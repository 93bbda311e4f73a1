import { createReadStream } from 'node:fs';
import { open } from 'node:fs/promises';
import { ByteStream } from '../formats/mur/byte-stream.ts';
import { CHECKSUM_BYTES, invalidContainer, invalidFile, MAGIC, VERSION_WITH_NAMES } from '../formats/mur/format.ts';
import type { NamedHeader } from '../formats/mur/named/header.ts';
import { encodeNamedFile, readBlocks, readNamedHeader, type StoredBlock } from '../formats/mur/named/named-file.ts';
import { isFailure, MurmurError } from '../support/errors.ts';
import { nodeDisk } from './disk.ts';
import { saveFiles } from './save-files.ts';

const SIGNATURE = Uint8Array.of(...MAGIC, VERSION_WITH_NAMES);
const READ_BYTES = 2 ** 20;

/** A `.mur` file that an own loop has saved, and whose checksum is correct. */
export interface NamedModelFile extends NamedHeader {
  readonly bytes: number;
  /** Decodes the file from its start. Throws FILE_INVALID. */
  blocks(): AsyncGenerator<StoredBlock>;
}

/** Returns false for any other file, and for one that cannot be read. */
export async function isNamedModelFile(path: string): Promise<boolean> {
  const file = await open(path).catch(() => null);
  try {
    const read = await file?.read({ buffer: Buffer.alloc(SIGNATURE.length) }).catch(() => null);
    return read?.buffer.equals(SIGNATURE) ?? false;
  } finally {
    await file?.close();
  }
}

/** Checks the whole file first, so that a damaged one never loads in part. Throws FILE_INVALID. */
export async function openNamedModelFile(path: string): Promise<NamedModelFile> {
  const size = (await nodeDisk.open(path).catch(() => null))?.size;
  if (size === undefined || !(await isNamedModelFile(path))) {
    const problem = size === undefined ? 'cannot be read' : 'was not written by swarm.save';
    const hint = 'pass the path of a .mur file that your own training loop has saved';
    throw new MurmurError({ code: 'FILE_INVALID', file: path, field: 'file', problem, hint });
  }
  const openStream = () => new ByteStream(createReadStream(path, { highWaterMark: READ_BYTES }));
  const named = (error: unknown) => (isFailure(error) ? invalidFile(path, error) : error);
  const first = openStream();
  try {
    await first.take(SIGNATURE.length);
    const header = await readNamedHeader(first);
    const [start, end] = [first.taken, size - CHECKSUM_BYTES];
    while (first.taken < end) await first.take(Math.min(READ_BYTES, end - first.taken));
    const { crc } = first;
    if (Buffer.from(await first.take(CHECKSUM_BYTES)).readUInt32BE() !== crc) {
      throw invalidContainer('checksum', 'does not match the contents');
    }
    async function* blocks(): AsyncGenerator<StoredBlock> {
      const stream = openStream();
      try {
        await stream.take(start);
        yield* readBlocks(stream, header);
        await stream.take(CHECKSUM_BYTES);
        await stream.end();
      } catch (error) {
        throw named(error);
      } finally {
        await stream.close();
      }
    }
    return { ...header, bytes: size, blocks };
  } catch (error) {
    throw named(error);
  } finally {
    await first.close();
  }
}

/**
 * Replaces the file atomically. Throws CONFIG_INVALID.
 *
 * @param isOwn Whether a file at the path is an earlier save of the same run. Any other is backed up.
 */
export async function writeNamedModelFile(
  path: string,
  header: NamedHeader,
  elements: ByteStream,
  isOwn: boolean,
): Promise<void> {
  await saveFiles([[path, encodeNamedFile(header, elements)]], { field: 'path', isOwn });
}
