import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import type { Delta } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { mixedBits } from '../support/random.ts';
import { flipSigns, HADAMARD_SIZE, hadamard, paddedLength } from './rotation.ts';
import { MAX_PER_BIT, nearestSigns, signsOf } from './trellis.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** The wire ID of the trellis codec. */
export const TRELLIS_CODEC_ID = 5;

/** The inverse transform adds up to `HADAMARD_SIZE` steps in one entry, and the total must stay within bounds. */
const MAX_STEP = MAX_MAGNITUDE / HADAMARD_SIZE;
/** Number of entries hashed to derive the rotation seed. */
const SEED_ENTRIES = 16;

/**
 * The trellis codec: sends a sketch of all entries at less than one bit each. A random rotation gives the entries a
 * similar distribution, and trellis-coded quantization (trellis.ts) then finds the closest sign vector. Each update
 * uses a different rotation, so later updates correct the error of earlier ones.
 *
 * @param perBit number of entries per bit; the decoder reads it from the payload
 */
export function trellisCodec(perBit: number): UpdateCodec {
  return {
    id: TRELLIS_CODEC_ID,
    name: 'rotated-signs',
    encode: (residual, _, context) => encode(residual, perBit, context),
    decode,
  };
}

function encode(residual: Float32Array, perBit: number, context: CodecContext) {
  const { range } = context;
  const entries = residual.subarray(range.low, range.high);
  const seed = seedOf(entries);
  const rotated = new Float32Array(codedLength(entries.length, perBit));
  rotated.set(entries);
  const mixed = rotated.subarray(0, paddedLength(entries.length));
  flipSigns(mixed, seed);
  hadamard(mixed);
  const bits = nearestSigns(rotated, perBit);
  const signs = new Float32Array(rotated.length);
  signsOf(bits, perBit, signs);
  let dotProduct = 0;
  for (let i = 0; i < signs.length; i++) dotProduct += signs[i]! * rotated[i]!;
  requireFinite(dotProduct);
  // The forward and inverse transforms are both unnormalized, so divide by their combined gain.
  const mean = dotProduct / HADAMARD_SIZE / Math.max(1, signs.length);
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

function decode({ magnitudes, payload }: EncodedDelta, context: CodecContext): Delta {
  const { low, high } = context.range;
  const [step] = magnitudes;
  if (magnitudes.length !== 1) throw invalidUpdate('magnitudes', 'must contain exactly one value');
  if (!isMagnitude(step!) || step! > MAX_STEP) throw invalidUpdate('magnitudes', 'contain a value out of bounds');
  const reader = new BitReader(payload);
  const perBit = reader.read(8);
  if (perBit < 1 || perBit > MAX_PER_BIT) throw invalidUpdate('payload', 'has an unsupported bit rate');
  const seed = reader.readLong(32);
  const length = codedLength(high - low, perBit);
  if (payload.length !== 5 + Math.ceil(length / perBit / 8)) {
    throw invalidUpdate('payload', 'has the wrong length for its partition');
  }
  const bits = new Uint8Array(length / perBit);
  for (let group = 0; group < bits.length; group++) bits[group] = reader.read(1);
  reader.finish();
  const signs = new Float32Array(length);
  signsOf(bits, perBit, signs);
  return deltaOf(signs, { step: step!, seed }, context);
}

/** Undoes the rotation and scales by the step. All values are integers, so every peer gets the same delta. */
function deltaOf(signs: Float32Array, { step, seed }: { step: number; seed: number }, { range }: CodecContext): Delta {
  const count = range.high - range.low;
  const mixed = signs.subarray(0, paddedLength(count));
  hadamard(mixed);
  flipSigns(mixed, seed);
  const values = new Int32Array(count);
  for (let i = 0; i < count; i++) values[i] = mixed[i]! * step;
  return { positions: null, offset: range.low, values };
}

/** Pads `count` to a multiple of the Hadamard size, then to a multiple of `perBit`. */
function codedLength(count: number, perBit: number): number {
  return perBit * Math.ceil(paddedLength(count) / perBit);
}

/** Derives the rotation seed from the entries, so it is deterministic but differs between updates. */
function seedOf(entries: Float32Array): number {
  const bits = new Uint32Array(
    Float32Array.from({ length: SEED_ENTRIES }, (_, i) => entries[Math.floor((i * entries.length) / SEED_ENTRIES)] ?? 0)
      .buffer,
  );
  return bits.reduce((seed, each) => mixedBits(seed, each), 0) >>> 0;
}
