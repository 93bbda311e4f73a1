import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { open } from 'node:fs/promises';
import { crc32 } from 'node:zlib';
import { FileCursor, type ReadAt } from '../formats/mur/file-cursor.ts';
import { invalidFile, unreadableFile } from '../formats/mur/file-errors.ts';
import { CHECKSUM_BYTES, invalidContainer, MAGIC, truncated, VERSION_WITH_NAMES } from '../formats/mur/format.ts';
import type { NamedHeader } from '../formats/mur/named/header.ts';
import {
  checkBlocks,
  encodeNamedFile,
  type ReadElements,
  readBlocks,
  readNamedHeader,
  type StoredBlock,
  type UnreadBlock,
} from '../formats/mur/named/named-file.ts';
import { versionOf } from '../formats/mur/signature.ts';
import { isFailure } from '../support/errors.ts';
import { countProgress } from '../support/progress.ts';
import { saveFiles } from './save-files.ts';
import { yieldWhenDue } from './yield-when-due.ts';

const SIGNATURE = Uint8Array.of(...MAGIC, VERSION_WITH_NAMES);
/** The checksum is computed in pieces that stay in the processor's cache. */
const READ_BYTES = 2 ** 18;

/**
 * A `.mur` file that an own loop has saved, and whose checksum is correct. It stays open, so a later save to the same
 * path does not affect it. The methods throw FILE_INVALID.
 */
export interface NamedModelFile extends NamedHeader, Disposable {
  readonly bytes: number;
  /** Decodes the file from its start, one block at a time. */
  blocks(): AsyncGenerator<StoredBlock>;
  /** Checks that all blocks are sound, so that a model is never loaded in part, and returns them in order. */
  check(): Promise<UnreadBlock[]>;
}

/** Returns false for any other file, and for one that cannot be read. */
export async function isNamedModelFile(path: string): Promise<boolean> {
  await using file = await open(path).catch(() => null);
  const read = await file?.read({ buffer: Buffer.alloc(SIGNATURE.length) }).catch(() => null);
  return read?.buffer.equals(SIGNATURE) ?? false;
}

/** Verifies the checksum first. Throws FILE_INVALID. */
export async function openNamedModelFile(path: string): Promise<NamedModelFile> {
  let isIntact = false;
  const explained = (error: unknown) =>
    isFailure(error) ? invalidFile(path, error, isIntact) : unreadableFile(path, error);
  using cleanup = new DisposableStack();
  try {
    const descriptor = cleanup.adopt(openSync(path, 'r'), closeSync);
    const bytes = fstatSync(descriptor).size;
    const readAt: ReadAt = (into, position) => {
      try {
        readFully(descriptor, into, position);
      } catch (error) {
        throw isFailure(error) ? invalidFile(path, error, false) : unreadableFile(path, error);
      }
    };
    versionOf(path, new FileCursor(readAt, 0, bytes).take(Math.min(bytes, SIGNATURE.length)), 'own-loop');
    await requireChecksum(new FileCursor(readAt, 0, bytes));
    isIntact = true;
    const body = new FileCursor(readAt, SIGNATURE.length, bytes - CHECKSUM_BYTES);
    const header = await readNamedHeader(body);
    async function* paced<T>(items: AsyncIterable<T>): AsyncGenerator<T> {
      try {
        for await (const item of items) {
          yield item;
          await yieldWhenDue();
        }
      } catch (error) {
        throw explained(error);
      }
    }
    const owned = cleanup.move();
    return {
      ...header,
      bytes,
      blocks: () => paced(readBlocks(body.clone(), header)),
      check: () => Array.fromAsync(paced(checkBlocks(body.clone(), header))),
      [Symbol.dispose]: () => owned.dispose(),
    };
  } catch (error) {
    throw explained(error);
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
  readElements: ReadElements,
  isOwn: boolean,
): Promise<void> {
  await saveFiles([[path, encodeNamedFile(header, readElements)]], { field: 'path', isOwn });
}

/** Fills `into` from a file, or from a pipe if `position` is null. Throws MESSAGE_INVALID if the data ends first. */
export function readFully(descriptor: number, into: Uint8Array, position: number | null): void {
  for (let at = 0; at < into.length;) {
    const read = readSync(descriptor, into, at, into.length - at, position === null ? null : position + at);
    if (read === 0) throw truncated((position ?? 0) + at);
    at += read;
  }
}

async function requireChecksum(file: FileCursor): Promise<void> {
  using progress = countProgress('checking the model file', 'byte', file.remaining);
  const buffer = new Uint8Array(READ_BYTES);
  let crc = 0;
  while (file.remaining > CHECKSUM_BYTES) {
    const piece = buffer.subarray(0, file.remaining - CHECKSUM_BYTES);
    file.fill(piece);
    crc = crc32(piece, crc);
    progress.advance(piece.length);
    await yieldWhenDue();
  }
  if (Buffer.from(file.take(CHECKSUM_BYTES)).readUInt32BE() !== crc) {
    throw invalidContainer('checksum', 'does not match the contents');
  }
}
