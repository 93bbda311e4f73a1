import { basename, dirname } from 'node:path';
import { joinPieces } from '../../src/support/spool.ts';
import type { Disk } from '../../src/system/disk.ts';

/** Returns a disk whose files are in memory, by path. While `isWritable` is false, writes are lost without an error. */
export function virtualDisk(files: Map<string, Uint8Array>, isWritable = () => true): Disk {
  const readNow = (path: string) => files.get(path) ?? null;
  return {
    readNow,
    read: async (path) => readNow(path),
    async open(path) {
      const bytes = readNow(path);
      return bytes && { path, size: bytes.length, read: (from, length) => bytes.slice(from, from + length) };
    },
    async list(folder) {
      const paths = [...files.keys()].filter((path) => dirname(path) === folder);
      return paths.length === 0 ? null : paths.map((path) => ({ name: basename(path), kind: 'file' }));
    },
    async replace(path, content) {
      const pieces: Uint8Array[] = [];
      // A writer may reuse the memory of a piece.
      for await (const piece of content instanceof Uint8Array ? [content] : content) pieces.push(new Uint8Array(piece));
      if (isWritable()) files.set(path, joinPieces(pieces));
    },
  };
}
