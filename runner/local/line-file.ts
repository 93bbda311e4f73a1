import { type FileHandle, open } from 'node:fs/promises';

/** Lines that wait for room on the disk. Beyond this the file ends with what it has: one with a gap would be misread. */
export const MAX_WAITING_BYTES = 32 << 20;

/**
 * A new file that lines are appended to while others read it. It holds whole lines only: those that find no room on the disk wait, and
 * are tried again with the next.
 */
export class LineFile {
  readonly path: string;
  /** Null before the first line. */
  #file: FileHandle | null = null;
  readonly #onTrouble: (error: NodeJS.ErrnoException) => void;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** Of the lines in the file. */
  #length = 0;
  #writing: Promise<void> | null = null;
  /** Why the last write failed; null where it did not. */
  #trouble: NodeJS.ErrnoException | null = null;
  #hasEnded = false;

  /** @param onTrouble hears of every write that fails */
  constructor(path: string, onTrouble: (error: NodeJS.ErrnoException) => void) {
    this.path = path;
    this.#onTrouble = onTrouble;
  }

  append(line: string): void {
    const bytes = Buffer.from(`${line}\n`);
    this.#hasEnded ||= this.#trouble !== null && this.#waitingBytes + bytes.length > MAX_WAITING_BYTES;
    if (this.#hasEnded) return;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    this.#writing ??= this.#write();
  }

  /** Returns why lines are missing from the file; null where none are. */
  async close(): Promise<NodeJS.ErrnoException | null> {
    await this.#writing;
    if (this.#trouble !== null && !this.#hasEnded) await this.#write();
    await this.#file?.close();
    return this.#trouble;
  }

  /** Writes what waits, and what comes meanwhile, until the disk refuses. */
  async #write(): Promise<void> {
    do {
      const bytes = Buffer.concat(this.#waiting);
      this.#waiting = [];
      const written = await this.#writeLines(bytes);
      this.#waitingBytes -= written;
      this.#length += written;
      if (written < bytes.length) this.#waiting.unshift(bytes.subarray(written));
    } while (this.#trouble === null && this.#waiting.length > 0);
    this.#writing = null;
  }

  /** Returns how many bytes are in the file now: up to the end of a line. */
  async #writeLines(bytes: Buffer): Promise<number> {
    let written = 0;
    try {
      this.#file ??= await open(this.path, 'w');
      while (written < bytes.length) {
        const { bytesWritten } = await this.#file.write(bytes, written, bytes.length - written, this.#length + written);
        written += bytesWritten;
      }
      this.#trouble = null;
      return written;
    } catch (error) {
      const whole = bytes.subarray(0, written).lastIndexOf('\n') + 1;
      await this.#file?.truncate(this.#length + whole).catch(() => {});
      this.#trouble = error as NodeJS.ErrnoException;
      this.#onTrouble(this.#trouble);
      return whole;
    }
  }
}
