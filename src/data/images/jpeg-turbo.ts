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

/** libjpeg-turbo in WebAssembly. It decodes to 8-bit gray or RGB, and throws without a message for errors and warnings alike. */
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

  /** The pixels, or null after any error or warning. */
  decode(content: Uint8Array): Uint8Array | null {
    return this.#attempt(content, 'decode') ? new Uint8Array(this.#decoder.getDecodedBuffer()) : null;
  }

  /** The pixels, or null after a fatal error. A warning lets decoding finish, while a fatal error leaves the output blank. */
  decodeDespiteWarnings(content: Uint8Array): Uint8Array | null {
    // A decoder keeps the pixels of its last image, and those must not pass for this one's.
    this.#decoder.delete();
    this.#decoder = new this.#library.JPEGDecoder();
    const isClean = this.#attempt(content, 'decode');
    const pixels = this.#decoder.getDecodedBuffer();
    return isClean || pixels.some((value) => value !== 0) ? new Uint8Array(pixels) : null;
  }

  /**
   * An exception leaves the WebAssembly stack pointer where it was thrown, so repeated failures would break the library.
   * `ccall` restores the pointer after any call that has an array argument.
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
