import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import type { Delta } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { mixedBits } from '../support/random.ts';
import { flip, hadamard, MIXED, paddedLength } from './rotation.ts';
import { MAX_PER_BIT, nearestSigns, signsOf } from './trellis.ts';
import { type CodeContext, type EncodedDelta, invalidUpdate, type UpdateCode } from './update-code.ts';

/** The code's number. */
export const ROTATED_SIGNS = 5;

/** `MIXED` of them add up at one entry. */
const MAX_STEP = MAX_MAGNITUDE / MIXED;
/** Entries that the code's seed is made of. */
const SEEDING = 16;

/**
 * A rough picture of all entries in less than a bit each: a random rotation makes them alike, and a trellis finds the signs that come
 * nearest. It is another rotation each time, so that what is lost once is told later.
 * @param perBit entries that one bit stands for; whoever reads finds the number in the payload
 */
export function rotatedSigns(perBit: number): UpdateCode {
  return {
    id: ROTATED_SIGNS,
    name: 'rotated-signs',
    encode: (residual, _, context) => encode(residual, perBit, context),
    decode,
  };
}

function encode(residual: Float32Array, perBit: number, context: CodeContext) {
  const { range } = context;
  const entries = residual.subarray(range.low, range.high);
  const seed = seedOf(entries);
  const rotated = new Float32Array(codedLength(entries.length, perBit));
  rotated.set(entries);
  const mixed = rotated.subarray(0, paddedLength(entries.length));
  flip(mixed, seed);
  hadamard(mixed);
  const bits = nearestSigns(rotated, perBit);
  const signs = new Float32Array(rotated.length);
  signsOf(bits, perBit, signs);
  let likeness = 0;
  for (let i = 0; i < signs.length; i++) likeness += signs[i]! * rotated[i]!;
  return codedPicture({ perBit, seed, bits, likeness }, context);
}

/** What an encoder has found, wherever the entries lie. */
export interface Picture {
  readonly perBit: number;
  /** Of the rotation. */
  readonly seed: number;
  /** A byte for each; `codedLength` tells how many. */
  readonly bits: Uint8Array;
  /** The sum of the products of the rotated entries with their signs. */
  readonly likeness: number;
}

export function codedPicture({ perBit, seed, bits, likeness }: Picture, context: CodeContext) {
  const signs = new Float32Array(bits.length * perBit);
  signsOf(bits, perBit, signs);
  requireFinite(likeness);
  // Both ways through the transform: its factor twice.
  const mean = likeness / MIXED / Math.max(1, signs.length);
  const { unit } = context;
  const step = Math.max(1, Math.min(MAX_STEP, fixedPointValue(mean, unit)));
  const writer = new BitWriter(5 + bits.length / 8);
  writer.write(perBit, 8);
  writer.writeLong(seed, 32);
  for (const bit of bits) writer.write(bit, 1);
  return {
    encoded: { magnitudes: [step], payload: writer.finish() },
    delta: deltaOf(signs, { step, seed }, context),
  };
}

function decode({ magnitudes, payload }: EncodedDelta, context: CodeContext): Delta {
  const { low, high } = context.range;
  const [step] = magnitudes;
  if (magnitudes.length !== 1) throw invalidUpdate('magnitudes', 'must be one');
  if (!isMagnitude(step!) || step! > MAX_STEP) throw invalidUpdate('magnitudes', 'hold one out of bounds');
  const reader = new BitReader(payload);
  const perBit = reader.read(8);
  if (perBit < 1 || perBit > MAX_PER_BIT) throw invalidUpdate('payload', 'has a rate that no peer writes');
  const seed = reader.readLong(32);
  const length = codedLength(high - low, perBit);
  if (payload.length !== 5 + Math.ceil(length / perBit / 8)) {
    throw invalidUpdate('payload', 'is not as long as its range');
  }
  const bits = new Uint8Array(length / perBit);
  for (let group = 0; group < bits.length; group++) bits[group] = reader.read(1);
  reader.finish();
  const signs = new Float32Array(length);
  signsOf(bits, perBit, signs);
  return deltaOf(signs, { step: step!, seed }, context);
}

/** What the signs stand for, in integers alone, so that all peers add the same. */
function deltaOf(signs: Float32Array, { step, seed }: { step: number; seed: number }, { range }: CodeContext): Delta {
  const count = range.high - range.low;
  const mixed = signs.subarray(0, paddedLength(count));
  hadamard(mixed);
  flip(mixed, seed);
  const values = new Int32Array(count);
  for (let i = 0; i < count; i++) values[i] = mixed[i]! * step;
  return { positions: null, offset: range.low, values };
}

/** Whole rows, and whole groups of a bit each. */
export function codedLength(count: number, perBit: number): number {
  return perBit * Math.ceil(paddedLength(count) / perBit);
}

/** Another one for each update, and the same for the same entries. */
function seedOf(entries: Float32Array): number {
  const bits = new Uint32Array(
    Float32Array.from({ length: SEEDING }, (_, i) => entries[Math.floor((i * entries.length) / SEEDING)] ?? 0).buffer,
  );
  return bits.reduce((seed, each) => mixedBits(seed, each), 0) >>> 0;
}
