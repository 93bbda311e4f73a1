import { readSync } from 'node:fs';
import { openFile } from '../../src/system/open-file.ts';
import { statsOf } from './file-stamps.ts';
import { LineSplitter } from './line-splitter.ts';
import { MAX_LINE_BYTES } from './supervised-peer.ts';

const CHUNK_BYTES = 1 << 20;

/** Reads each line of a growing file once. The file need not exist yet. */
export class FileTail {
  readonly path: string;
  /** The bytes that have been read. */
  offset = 0;
  readonly #lines: LineSplitter;

  constructor(path: string, onLine: (line: string) => void) {
    this.path = path;
    this.#lines = new LineSplitter(MAX_LINE_BYTES, onLine);
  }

  /** Reads what has been appended since the last call. */
  poll(): void {
    const size = statsOf(this.path)?.size ?? 0;
    if (size <= this.offset) return;
    using file = openFile(this.path);
    for (let bytes = 1; bytes > 0 && this.offset < size; this.offset += bytes) {
      const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, size - this.offset));
      bytes = readSync(file.fd, chunk, 0, chunk.length, this.offset);
      this.#lines.push(chunk.subarray(0, bytes));
    }
  }
}
