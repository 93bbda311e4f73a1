import { MurmurError } from '../../../src/support/errors.ts';
import { joinPieces } from '../../../src/support/spool.ts';

export type Numbers = Uint8Array | Float32Array | Float64Array;

/** A loaded array of numbers or strings, in row-major order. */
export interface NpyArray {
  /** The file name for error messages. */
  readonly file: string;
  /** The number of loaded samples, followed by the shape of one sample. */
  readonly shape: readonly number[];
  /** A `Uint8Array` for the dtypes uint8 and bool. */
  readonly values: Numbers | readonly string[];
  /** Whether the dtype is a floating-point type. */
  readonly isFloat: boolean;
}

/** The parsed header of an .npy file. */
export interface NpyHeader {
  readonly type: string;
  readonly isFortran: boolean;
  readonly shape: readonly number[];
}

/** The maximum number of elements loaded from one array, which is 2 GB as float32. */
const MAX_NUMBERS = 2 ** 29;

/** The maximum stored size of one string label. It equals 1,024 characters of NumPy's Unicode dtype. */
const MAX_LABEL_BYTES = 4096;
/** The maximum number of string labels in one array. */
const MAX_TEXT_LABELS = 2 ** 22;

/** The placeholder dtype of a structured array, whose header has a list of fields instead of a type string. */
export const RECORDS = 'records';

type Kind = (view: DataView, at: number, isLittle: boolean) => number;

/**
 * Maps each dtype to a function that reads one element, the typed array that holds the elements, and the typed array
 * through which little-endian elements can be copied all at once.
 */
const kinds: Readonly<
  Record<string, readonly [read: Kind, held: new (length: number) => Numbers, stored?: ArrayType]>
> = {
  b1: [(view, at) => view.getUint8(at), Uint8Array, Uint8Array],
  u1: [(view, at) => view.getUint8(at), Uint8Array, Uint8Array],
  i1: [(view, at) => view.getInt8(at), Float32Array, Int8Array],
  u2: [(view, at, isLittle) => view.getUint16(at, isLittle), Float32Array, Uint16Array],
  i2: [(view, at, isLittle) => view.getInt16(at, isLittle), Float32Array, Int16Array],
  u4: [(view, at, isLittle) => view.getUint32(at, isLittle), Float64Array, Uint32Array],
  i4: [(view, at, isLittle) => view.getInt32(at, isLittle), Float64Array, Int32Array],
  u8: [(view, at, isLittle) => Number(view.getBigUint64(at, isLittle)), Float64Array],
  i8: [(view, at, isLittle) => Number(view.getBigInt64(at, isLittle)), Float64Array],
  f2: [(view, at, isLittle) => view.getFloat16(at, isLittle), Float32Array],
  f4: [(view, at, isLittle) => view.getFloat32(at, isLittle), Float32Array, Float32Array],
  f8: [(view, at, isLittle) => view.getFloat64(at, isLittle), Float32Array, Float64Array],
};

type ArrayType = new (buffer: ArrayBufferLike, byteOffset: number, length: number) => ArrayLike<number>;

/** Returns the size of one element in bytes. Throws DATA_CORRUPT if the dtype is not supported. */
export function elementBytes(file: string, type: string): number {
  const { letter, width } = parseType(type);
  if (!isText(type)) {
    if (kinds[`${letter}${width}`] === undefined) throw unreadableType(file, type);
    return width;
  }
  const bytes = width * (letter === 'U' ? 4 : 1);
  if (bytes >= 1 && bytes <= MAX_LABEL_BYTES) return bytes;
  const problem = `the dtype ${type} has strings of ${bytes} bytes, but a label must have 1 to ${MAX_LABEL_BYTES}`;
  throw corrupt(file, 'type', problem, 'save the labels as integers or short strings');
}

export function isText(type: string): boolean {
  return ['U', 'S'].includes(parseType(type).letter);
}

function parseType(type: string): { isLittle: boolean; letter: string; width: number } {
  const [, order, letter = '', width] = /^([<>|=])?([a-zA-Z])(\d+)/.exec(type) ?? [];
  return { isLittle: order !== '>', letter, width: Number(width) };
}

/** Decodes the elements of an array from a stream of chunks. */
export class NpyElements {
  readonly #file: string;
  readonly #shape: readonly number[];
  readonly #isFortran: boolean;
  readonly #isFloat: boolean;
  /** The number of samples in the file. */
  readonly #samples: number;
  /** The place of each sample among the loaded ones, or -1. Null if all are loaded. */
  readonly #places: Int32Array | null;
  readonly #size: number;
  readonly #bytes: number;
  readonly #needed: number;
  readonly #store: (view: DataView, from: number, index: number) => void;
  readonly #values: Numbers | string[];
  readonly #arrayType: ArrayType | undefined;
  #pending = new Uint8Array(0);
  #taken = 0;

  /** @param rows the ascending indices of the samples to load. The default is all. */
  constructor(file: string, { type, isFortran, shape }: NpyHeader, rows?: Uint32Array) {
    const [samples = 0, ...sides] = shape;
    this.#file = file;
    this.#samples = samples;
    const kept = rows?.length ?? samples;
    this.#places = rows === undefined || kept === samples ? null : placesOf(rows);
    this.#size = sides.reduce((product, side) => product * side, 1);
    this.#shape = [kept, ...sides];
    this.#isFortran = isFortran && shape.length > 1;
    const total = kept * this.#size;
    if (total > MAX_NUMBERS) {
      throw corrupt(file, 'shape', `an array of ${shape.join('x')} is too large to load`, 'use fewer samples');
    }
    const { isLittle, letter, width } = parseType(type);
    this.#isFloat = letter === 'f';
    this.#bytes = elementBytes(file, type);
    if (isText(type)) {
      if (total > MAX_TEXT_LABELS) {
        const problem = `the array has ${total} strings, but the limit is ${MAX_TEXT_LABELS}`;
        throw corrupt(file, 'shape', problem, 'save the labels as integers, or use fewer samples');
      }
      const texts = new Array<string>(total);
      this.#values = texts;
      this.#store = (view, from, index) => {
        texts[index] = textAt(view, from, this.#bytes, letter === 'U' ? (isLittle ? 'little' : 'big') : 'bytes');
      };
    } else {
      const [read, Held, stored] = kinds[`${letter}${width}`]!;
      const values = new Held(total);
      this.#arrayType = isLittle || width === 1 ? stored : undefined;
      this.#values = values;
      this.#store = (view, from, index) => {
        values[index] = read(view, from, isLittle);
      };
    }
    this.#needed = (this.#isFortran ? samples : (this.#places?.length ?? samples)) * this.#size;
  }

  get isFull(): boolean {
    return this.#taken >= this.#needed;
  }

  take(piece: Uint8Array): void {
    const joined = this.#pending.length === 0 ? piece : joinPieces([this.#pending, piece]);
    // A typed array has to be aligned.
    const bytes = joined.byteOffset % this.#bytes === 0 ? joined : new Uint8Array(joined);
    const whole = Math.min(Math.floor(bytes.length / this.#bytes), this.#needed - this.#taken);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (this.#isFortran) {
      for (let at = 0; at < whole; at++) {
        const index = this.#indexOf(this.#taken + at);
        if (index >= 0) this.#store(view, at * this.#bytes, index);
      }
    } else this.#takeRows(view, whole);
    this.#taken += whole;
    this.#pending = bytes.slice(whole * this.#bytes);
  }

  array(): NpyArray {
    if (this.isFull) return { file: this.#file, shape: this.#shape, values: this.#values, isFloat: this.#isFloat };
    throw corrupt(this.#file, 'elements', `the file holds ${this.#taken} values, but its shape needs ${this.#needed}`);
  }

  /** Stores `count` elements in row-major order, and skips those of samples that are not loaded. */
  #takeRows(view: DataView, count: number): void {
    for (let at = 0; at < count;) {
      const within = (this.#taken + at) % this.#size;
      const length = this.#places === null ? count : Math.min(this.#size - within, count - at);
      const place = this.#placeOf(Math.floor((this.#taken + at) / this.#size));
      const to = place * this.#size + within;
      if (place >= 0) this.#copy(view, at * this.#bytes, length, to);
      at += length;
    }
  }

  #copy(view: DataView, from: number, count: number, to: number): void {
    if (this.#arrayType === undefined) {
      for (let at = 0; at < count; at++) this.#store(view, from + at * this.#bytes, to + at);
    } else (this.#values as Numbers).set(new this.#arrayType(view.buffer, view.byteOffset + from, count), to);
  }

  #placeOf(sample: number): number {
    return this.#places === null ? sample : (this.#places[sample] ?? -1);
  }

  /** Converts a column-major (Fortran) index to a row-major index. Returns -1 if the element's sample is not loaded. */
  #indexOf(place: number): number {
    const sample = this.#placeOf(place % this.#samples);
    if (sample < 0) return -1;
    let rest = Math.floor(place / this.#samples);
    let index = 0;
    let stride = this.#size;
    for (const side of this.#shape.slice(1)) {
      stride /= side;
      index += (rest % side) * stride;
      rest = Math.floor(rest / side);
    }
    return sample * this.#size + index;
  }
}

function placesOf(rows: Uint32Array): Int32Array {
  const places = new Int32Array((rows.at(-1) ?? -1) + 1).fill(-1);
  for (const [place, row] of rows.entries()) places[row] = place;
  return places;
}

const utf8 = new TextDecoder();

function textAt(view: DataView, from: number, bytes: number, form: 'little' | 'big' | 'bytes'): string {
  if (form === 'bytes') {
    let length = bytes;
    while (length > 0 && view.getUint8(from + length - 1) === 0) length--;
    return utf8.decode(new Uint8Array(view.buffer, view.byteOffset + from, length));
  }
  const codePoints: number[] = [];
  for (let at = from; at < from + bytes; at += 4) {
    const letter = view.getUint32(at, form === 'little');
    if (letter !== 0) codePoints.push(letter > 0x10ffff ? 0xfffd : letter);
  }
  return String.fromCodePoint(...codePoints);
}

function unreadableType(file: string, type: string): MurmurError {
  if (type === RECORDS) {
    return corrupt(file, 'type', 'structured arrays are not supported', 'save each field as a separate array');
  }
  const isObject = type.includes('O');
  const problem = `the dtype ${isObject ? "'object'" : type} is not supported`;
  return corrupt(file, 'type', problem, 'save it as numbers, for example with .astype("float32")');
}

export function corrupt(
  file: string,
  field: string,
  problem: string,
  hint = 'save the array again with numpy.save',
): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field, problem, hint });
}
