/** As much as a pipe holds on Linux. */
const MAX_CHARACTERS = 2 ** 16;
/** Text that comes slowly is not held back for longer than this, provided that more follows. */
const MAX_DELAY_MS = 100;

/** Joins many short texts into few writes, each of which is a system call. Disposing of it writes the rest. */
export class BufferedOutput implements Disposable {
  readonly #stream: { write(text: string): unknown };
  #text = '';
  #flushedAt = performance.now();

  constructor(stream: { write(text: string): unknown }) {
    this.#stream = stream;
  }

  write(text: string): void {
    this.#text += text;
    if (this.#text.length >= MAX_CHARACTERS || performance.now() - this.#flushedAt > MAX_DELAY_MS) this.flush();
  }

  flush(): void {
    if (this.#text !== '') this.#stream.write(this.#text);
    this.#text = '';
    this.#flushedAt = performance.now();
  }

  [Symbol.dispose](): void {
    this.flush();
  }
}
