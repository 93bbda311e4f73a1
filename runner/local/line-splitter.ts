/** Splits a byte stream into lines. A line longer than `maxBytes` is dropped and reported. */
export class LineSplitter {
  readonly #maxBytes: number;
  readonly #onLine: (line: string) => void;
  readonly #onTooLong: () => void;
  #held: Buffer[] = [];
  #heldBytes = 0;
  #skipping = false;

  constructor(maxBytes: number, onLine: (line: string) => void, onTooLong = () => {}) {
    this.#maxBytes = maxBytes;
    this.#onLine = onLine;
    this.#onTooLong = onTooLong;
  }

  push(chunk: Buffer): void {
    let from = 0;
    for (let end = chunk.indexOf(10); end !== -1; end = chunk.indexOf(10, from)) {
      this.#hold(chunk.subarray(from, end));
      this.end();
      from = end + 1;
    }
    this.#hold(chunk.subarray(from));
  }

  /** Emits the buffered bytes as a line. */
  end(): void {
    const line = Buffer.concat(this.#held, this.#heldBytes);
    this.#held = [];
    this.#heldBytes = 0;
    if (!this.#skipping && line.length > 0) this.#onLine(line.toString('utf8'));
    this.#skipping = false;
  }

  #hold(part: Buffer): void {
    if (this.#skipping || part.length === 0) return;
    if (this.#heldBytes + part.length > this.#maxBytes) {
      this.#skipping = true;
      this.#held = [];
      this.#heldBytes = 0;
      this.#onTooLong();
      return;
    }
    this.#held.push(part);
    this.#heldBytes += part.length;
  }
}
