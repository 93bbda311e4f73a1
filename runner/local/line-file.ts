import { type FileHandle, open } from 'node:fs/promises';

/**
 * The most bytes buffered while the disk is full. Beyond this, logging stops for good, because a log with a gap would
 * be misread.
 */
export const MAX_WAITING_BYTES = 32 << 20;

/**
 * An append-only log that other processes can read while it grows. It contains only complete lines. Lines that cannot
 * be written are buffered and retried with the next one.
 */
export class LineFile {
  readonly path: string;
  /** Null before the first line. */
  #file: FileHandle | null = null;
  readonly #onTrouble: (error: NodeJS.ErrnoException) => void;
  #waiting: Buffer[] = [];
  #waitingBytes = 0;
  /** The number of bytes in the file. */
  #length: number;
  #writing: Promise<void> | null = null;
  /** The error of the last write, or null if it succeeded. */
  #trouble: NodeJS.ErrnoException | null = null;
  #hasEnded = false;

  /**
   * @param onTrouble called for every failed write
   * @param length the bytes of an existing file to keep
   */
  constructor(path: string, onTrouble: (error: NodeJS.ErrnoException) => void, length = 0) {
    this.#length = length;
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

  /** Tries again to write the buffered lines, for a writer that has no next line yet. */
  retry(): void {
    if (this.#trouble !== null && !this.#hasEnded) this.#writing ??= this.#write();
  }

  /** Closes the file. Returns the error that caused lines to be lost, or null if the file is complete. */
  async close(): Promise<NodeJS.ErrnoException | null> {
    await this.#writing;
    if (this.#trouble !== null && !this.#hasEnded) await this.#write();
    await this.#file?.close();
    return this.#trouble;
  }

  /** Writes buffered lines until none are left or a write fails. */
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

  /** Returns the number of bytes written. After an error, the file is truncated to the last complete line. */
  async #writeLines(bytes: Buffer): Promise<number> {
    let written = 0;
    try {
      this.#file ??= await open(this.path, this.#length === 0 ? 'w' : 'r+');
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
