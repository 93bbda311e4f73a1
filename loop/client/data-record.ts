import { crc32 } from 'node:zlib';
import { formatCount } from '../../src/support/format.ts';
import type { StoredTensor } from './optimizer-state.ts';

const PREFIX = 'data:';
/** How many items are compared, and how many entries of each list in them. */
const SAMPLES = 16;
const MAX_DEPTH = 4;
/** Another device may compute the same data with other rounding errors. */
const TOLERANCE = 1e-5;

/** The arrays that a run has split. The first of a process must be one of them, as a script may skip a completed phase. */
export class DataRecord {
  /** Whether there is something new to store. */
  hasChanged = false;
  /** A sketch by length. It is empty unless an array of that length came first, and all that followed were like it. */
  readonly #sketches = new Map<number, Float32Array>();
  #isFirst = true;

  async restore(stored: readonly StoredTensor[]): Promise<void> {
    for (const { name, read } of stored)
      if (name.startsWith(PREFIX)) this.#sketches.set(Number(name.slice(PREFIX.length)), await read());
  }

  get tensors(): StoredTensor[] {
    return Array.from(this.#sketches, ([length, sketch]) => ({
      name: PREFIX + length,
      shape: [sketch.length],
      read: async () => sketch,
    }));
  }

  /**
   * Records an array, or returns how it differs from those of the earlier processes.
   *
   * @param isChecked False for a script with its own checkpoint, which knows with which data to go on.
   */
  add(items: ArrayLike<unknown>, isChecked: boolean): string | null {
    const saved = this.#sketches.get(items.length);
    const sketch = this.#isFirst || saved?.length ? stableSketchOf(items) : new Float32Array(0);
    if (this.#isFirst && isChecked && this.#sketches.size > 0) {
      if (saved === undefined) {
        const [length] = this.#sketches.keys();
        return `it had ${formatCount(length!)} items, and this data has ${formatCount(items.length)}`;
      }
      if (saved.length > 0 && sketch.length > 0 && !isClose(saved, sketch)) return 'its items or their order differ';
    }
    const startsAnew = saved === undefined || (this.#isFirst && !isChecked);
    const kept = startsAnew || isClose(saved, sketch) ? sketch : new Float32Array(0);
    this.#isFirst = false;
    this.#sketches.set(items.length, kept);
    this.hasChanged ||= saved === undefined || !isClose(saved, kept);
    return null;
  }
}

/** Returns nothing for data that changes with each reading, as it does with random augmentation. */
function stableSketchOf(items: ArrayLike<unknown>): Float32Array {
  const read = () => Float32Array.from(samplesOf(items).flatMap((item) => numbersOf(item, MAX_DEPTH)));
  const sketch = read();
  return isClose(sketch, read()) ? sketch : new Float32Array(0);
}

function samplesOf(list: ArrayLike<unknown>): unknown[] {
  const length = Math.min(SAMPLES, list.length);
  return Array.from({ length }, (_, index) => list[Math.floor((index * list.length) / length)]);
}

/** Skips getters, and the fields of instances of classes, which may be incidental. */
function numbersOf(value: unknown, depth: number): number[] {
  if (typeof value === 'string') return [crc32(value) % 2 ** 16];
  if (['number', 'bigint', 'boolean'].includes(typeof value)) return [Number(value)];
  if (typeof value !== 'object' || value === null || depth === 0) return [];
  return samplesOf(partsOf(value)).flatMap((part) => numbersOf(part, depth - 1));
}

function partsOf(value: object): ArrayLike<unknown> {
  if (Array.isArray(value) || (ArrayBuffer.isView(value) && 'length' in value)) return value as ArrayLike<unknown>;
  if ('dataSync' in value && typeof value.dataSync === 'function') return value.dataSync();
  if (Object.getPrototypeOf(value) !== Object.prototype) return [];
  const fields = Object.getOwnPropertyDescriptors(value) as PropertyDescriptorMap;
  return Object.keys(fields)
    .sort()
    .map((key) => fields[key]!.value);
}

function isClose(a: Float32Array, b: Float32Array): boolean {
  const isNear = (x: number, y: number) => Object.is(x, y) || Math.abs(x - y) <= TOLERANCE * Math.max(1, Math.abs(x));
  return a.length === b.length && a.every((value, index) => isNear(value, b[index]!));
}
