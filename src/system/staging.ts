/** Arrays are packed into buffers of this size. A larger one has a buffer of its own. */
const BUFFER_BYTES = 2 ** 22;
/** At most this many buffers are kept for later batches. */
const KEPT_BUFFERS = 4;
const ALIGNMENT = 64;

/**
 * Shared copies of the private arrays of one batch of jobs. A message to the pool reaches every thread, and each would
 * otherwise get its own copy of all of them.
 */
export class Staging {
  /** The total size of the copies. */
  bytes = 0;
  readonly #free: SharedArrayBuffer[];
  readonly #used: SharedArrayBuffer[] = [];
  /** The end of the copies in the last buffer that is used. */
  #end = BUFFER_BYTES;

  /** @param free The unused buffers, which all batches of a pool have in common. */
  constructor(free: SharedArrayBuffer[]) {
    this.#free = free;
  }

  copy({ buffer, byteOffset, byteLength }: ArrayBufferView): Uint8Array {
    const copy = this.#allocate(byteLength);
    copy.set(new Uint8Array(buffer, byteOffset, byteLength));
    this.bytes += byteLength;
    return copy;
  }

  /** Call once the jobs have ended. */
  release(): void {
    this.#free.push(...this.#used.splice(0).slice(0, KEPT_BUFFERS - this.#free.length));
  }

  #allocate(bytes: number): Uint8Array {
    if (bytes > BUFFER_BYTES) return new Uint8Array(new SharedArrayBuffer(bytes));
    if (this.#used.length === 0 || this.#end + bytes > BUFFER_BYTES) {
      this.#used.push(this.#free.pop() ?? new SharedArrayBuffer(BUFFER_BYTES));
      this.#end = 0;
    }
    const start = this.#end;
    this.#end += ALIGNMENT * Math.ceil(bytes / ALIGNMENT);
    return new Uint8Array(this.#used.at(-1)!, start, bytes);
  }
}
