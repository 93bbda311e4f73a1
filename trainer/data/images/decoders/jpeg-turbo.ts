import { createRequire } from 'node:module';

const LIBRARY = '@cornerstonejs/codec-libjpeg-turbo-8bit';

/** The encoded buffer is a view of the library's memory, and is valid until the next call. */
interface Decoder {
  getEncodedBuffer(length: number): Uint8Array;
  readHeader(): void;
  decode(): void;
  getDecodedBuffer(): Uint8ClampedArray;
  delete(): void;
}

/** An Emscripten module. */
interface Library {
  readonly JPEGDecoder: new () => Decoder;
  ccall(name: 'attempt', result: 'boolean', types: ['array'], values: [Uint8Array]): boolean;
  _attempt?: () => boolean;
}

let instance: Promise<JpegTurbo> | undefined;

export function loadJpegTurbo(): Promise<JpegTurbo> {
  const load = createRequire(import.meta.url)(`${LIBRARY}/decodewasmjs`) as (options: object) => Promise<Library>;
  instance ??= load({ print() {}, printErr() {} }).then((library) => new JpegTurbo(library));
  return instance;
}

/**
 * Wraps the WebAssembly build of libjpeg-turbo, which decodes to 8-bit gray or RGB. The library throws the same empty
 * exception for errors and for warnings.
 */
export class JpegTurbo {
  readonly #library: Library;
  #decoder: Decoder;

  constructor(library: Library) {
    this.#library = library;
    this.#decoder = new library.JPEGDecoder();
  }

  /** Whether the library accepts the file's header. */
  supports(content: Uint8Array): boolean {
    return this.#attempt(content, 'readHeader');
  }

  /** Returns the pixels, or null after any error or warning. */
  decode(content: Uint8Array): Uint8Array | null {
    return this.#attempt(content, 'decode') ? new Uint8Array(this.#decoder.getDecodedBuffer()) : null;
  }

  /** Returns the pixels, or null after a fatal error. A fatal error is recognized by its blank output. */
  decodeDespiteWarnings(content: Uint8Array): Uint8Array | null {
    // Use a new decoder, because the old one still holds the pixels of the previous image.
    this.#decoder.delete();
    this.#decoder = new this.#library.JPEGDecoder();
    const isClean = this.#attempt(content, 'decode');
    const pixels = this.#decoder.getDecodedBuffer();
    return isClean || pixels.some((value) => value !== 0) ? new Uint8Array(pixels) : null;
  }

  /**
   * An exception leaves the WebAssembly stack pointer where it was thrown, so repeated failures would break the
   * library. `ccall` restores the pointer after any call that has an array argument.
   */
  #attempt(content: Uint8Array, step: 'readHeader' | 'decode'): boolean {
    this.#decoder.getEncodedBuffer(content.length).set(content);
    this.#library._attempt = () => {
      try {
        this.#decoder[step]();
        return true;
      } catch {
        return false;
      }
    };
    return this.#library.ccall('attempt', 'boolean', ['array'], [new Uint8Array(1)]);
  }
}
