import { MurmurError } from '../../support/errors.ts';

export type Numbers = Uint8Array | Float32Array | Float64Array;

/** Numbers side by side, sample after sample, or the texts of one each. */
export interface NpyArray {
  /** The name that errors carry. */
  readonly file: string;
  /** Samples that are read, then the sides of one. */
  readonly shape: readonly number[];
  /** Bytes where the array has them, and truth values as 0 and 1. */
  readonly values: Numbers | readonly string[];
  /** Whether they were saved as floating-point numbers. */
  readonly isFloat: boolean;
}

/** What an array's header says. */
export interface NpyHeader {
  readonly type: string;
  readonly isFortran: boolean;
  readonly shape: readonly number[];
}

/** Numbers of one array that are kept: two gigabytes as they are held here. */
const MAX_NUMBERS = 2 ** 29;

/** Bytes of one label, as stored: 1,024 characters of NumPy's Unicode type. */
export const MAX_LABEL_BYTES = 4096;
/** Labels of one array that are kept as strings. */
export const MAX_TEXT_LABELS = 2 ** 22;

/** Stands for the type of a structured array, whose header lists fields instead. */
export const RECORDS = 'records';

type Kind = (view: DataView, at: number, isLittle: boolean) => number;

/** By NumPy's letter and bytes; what holds them here is wide enough for labels and pixels. */
const kinds: Readonly<Record<string, readonly [read: Kind, held: 'bytes' | 'floats' | 'doubles']>> = {
  b1: [(view, at) => view.getUint8(at), 'bytes'],
  u1: [(view, at) => view.getUint8(at), 'bytes'],
  i1: [(view, at) => view.getInt8(at), 'floats'],
  u2: [(view, at, isLittle) => view.getUint16(at, isLittle), 'floats'],
  i2: [(view, at, isLittle) => view.getInt16(at, isLittle), 'floats'],
  u4: [(view, at, isLittle) => view.getUint32(at, isLittle), 'doubles'],
  i4: [(view, at, isLittle) => view.getInt32(at, isLittle), 'doubles'],
  u8: [(view, at, isLittle) => Number(view.getBigUint64(at, isLittle)), 'doubles'],
  i8: [(view, at, isLittle) => Number(view.getBigInt64(at, isLittle)), 'doubles'],
  f2: [(view, at, isLittle) => halfFloat(view.getUint16(at, isLittle)), 'floats'],
  f4: [(view, at, isLittle) => view.getFloat32(at, isLittle), 'floats'],
  f8: [(view, at, isLittle) => view.getFloat64(at, isLittle), 'floats'],
};

/** Returns the bytes of one element. Throws DATA_CORRUPT if the type cannot be read. */
export function elementBytes(file: string, type: string): number {
  const { letter, width } = parseType(type);
  if (!isText(type)) {
    if (kinds[`${letter}${width}`] === undefined) throw unreadableType(file, type);
    return width;
  }
  const bytes = width * (letter === 'U' ? 4 : 1);
  if (bytes >= 1 && bytes <= MAX_LABEL_BYTES) return bytes;
  const problem = `is ${type}: strings of ${bytes} bytes, but a label may have 1 to ${MAX_LABEL_BYTES}`;
  throw corrupt(file, 'type', problem, 'save the labels as integers or short strings');
}

export function isText(type: string): boolean {
  return ['U', 'S'].includes(parseType(type).letter);
}

function parseType(type: string): { isLittle: boolean; letter: string; width: number } {
  const [, order, letter = '', width] = /^([<>|=])?([a-zA-Z])(\d+)/.exec(type) ?? [];
  return { isLittle: order !== '>', letter, width: Number(width) };
}

/** Takes an array's bytes as they come. */
export class NpyElements {
  readonly #file: string;
  readonly #shape: readonly number[];
  readonly #isFortran: boolean;
  readonly #isFloat: boolean;
  /** Samples of the whole array, and those that are kept. */
  readonly #samples: number;
  readonly #kept: number;
  readonly #size: number;
  readonly #bytes: number;
  readonly #needed: number;
  readonly #store: (view: DataView, from: number, index: number) => void;
  readonly #values: Numbers | string[];
  #pending = new Uint8Array(0);
  #taken = 0;

  constructor(file: string, { type, isFortran, shape }: NpyHeader, kept: number) {
    const [samples = 0, ...sides] = shape;
    this.#file = file;
    this.#samples = samples;
    this.#kept = Math.min(kept, samples);
    this.#size = sides.reduce((product, side) => product * side, 1);
    this.#shape = [this.#kept, ...sides];
    this.#isFortran = isFortran && shape.length > 1;
    const total = this.#kept * this.#size;
    if (total > MAX_NUMBERS) throw corrupt(file, 'shape', `${shape.join('x')} is too large`, 'ask for fewer samples');
    const { isLittle, letter, width } = parseType(type);
    this.#isFloat = letter === 'f';
    this.#bytes = elementBytes(file, type);
    if (isText(type)) {
      if (total > MAX_TEXT_LABELS) {
        const problem = `has ${total} strings, but the limit is ${MAX_TEXT_LABELS}`;
        throw corrupt(file, 'shape', problem, 'save the labels as integers, or ask for fewer samples');
      }
      const texts = new Array<string>(total);
      this.#values = texts;
      this.#store = (view, from, index) => {
        texts[index] = textAt(view, from, this.#bytes, letter === 'U' ? (isLittle ? 'little' : 'big') : 'bytes');
      };
    } else {
      const [read, held] = kinds[`${letter}${width}`]!;
      const values =
        held === 'bytes'
          ? new Uint8Array(total)
          : held === 'floats'
            ? new Float32Array(total)
            : new Float64Array(total);
      this.#values = values;
      this.#store = (view, from, index) => {
        values[index] = read(view, from, isLittle);
      };
    }
    this.#needed = this.#isFortran ? samples * this.#size : total;
  }

  get isFull(): boolean {
    return this.#taken >= this.#needed;
  }

  take(piece: Uint8Array): void {
    const bytes = this.#pending.length === 0 ? piece : joined(this.#pending, piece);
    const whole = Math.min(Math.floor(bytes.length / this.#bytes), this.#needed - this.#taken);
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    if (!this.#isFortran && this.#bytes === 1 && this.#values instanceof Uint8Array) {
      this.#values.set(bytes.subarray(0, whole), this.#taken);
    } else {
      for (let at = 0; at < whole; at++) {
        const index = this.#isFortran ? this.#indexOf(this.#taken + at) : this.#taken + at;
        if (index >= 0) this.#store(view, at * this.#bytes, index);
      }
    }
    this.#taken += whole;
    this.#pending = bytes.slice(whole * this.#bytes);
  }

  array(): NpyArray {
    if (this.isFull) return { file: this.#file, shape: this.#shape, values: this.#values, isFloat: this.#isFloat };
    throw corrupt(this.#file, 'elements', `are ${this.#taken} where the shape has ${this.#needed}`);
  }

  /** Where an element goes that stands in Fortran's order: the first side runs fastest. Below 0 where its sample is not kept. */
  #indexOf(place: number): number {
    const sample = place % this.#samples;
    if (sample >= this.#kept) return -1;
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

function halfFloat(bits: number): number {
  const [sign, exponent, fraction] = [bits & 0x8000 ? -1 : 1, (bits >> 10) & 31, bits & 1023];
  if (exponent === 31) return fraction === 0 ? sign * Number.POSITIVE_INFINITY : Number.NaN;
  return sign * (exponent === 0 ? fraction * 2 ** -24 : (1024 + fraction) * 2 ** (exponent - 25));
}

export function joined(first: Uint8Array, second: Uint8Array): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(first.length + second.length);
  all.set(first);
  all.set(second, first.length);
  return all;
}

function unreadableType(file: string, type: string): MurmurError {
  if (type === RECORDS) return corrupt(file, 'type', 'is that of records', 'save each field as an array of its own');
  const isObject = type.includes('O');
  const problem = isObject ? "is 'object': it holds Python's own objects" : `is ${type}, which is not read`;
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
