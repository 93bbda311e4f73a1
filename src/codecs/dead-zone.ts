import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { tensorIndexAt } from '../sum/tensor-layout.ts';
import { countBits, everyPosition, gapsOf, readCount, runsByTensor } from './gaps.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** The dead zone reaches this many steps from zero. Each level above it is one step wide. */
export const DEAD_ZONE = 0.7;
/** A level has at most this many bits, which bounds its code. */
const MAX_LEVEL_BITS = 20;

/** The selected entries of an update. A level is at least 1, and is negated for an entry that decreases. */
interface Levels {
  readonly positions: Uint32Array;
  readonly levels: Int32Array;
}

/**
 * A uniform quantizer with a dead zone, as in video codecs. The smallest selected entry of a tensor marks the end of its
 * dead zone, and so sets its step. At low rates nearly all levels are 1, which makes it top-k with signs.
 *
 * Each tensor has the value of level 1 as a magnitude, followed by its step if it has a higher level. The payload lists
 * the gaps and signs of all entries, and then the gaps between the entries of a higher level, with those levels.
 */
export const deadZoneCodec: UpdateCodec = {
  id: 8,
  name: 'dead-zone',

  encode(residual, selected, context) {
    const positions = selected === null ? everyPosition(context.range) : selected.slice();
    return encodeScaled(residual, positions, context, () => 1);
  },

  decode: ({ magnitudes, payload }, context) => dequantize(read(payload, context.range), magnitudes, context),
};

/**
 * Encodes the selected entries, each multiplied by the scale of its tensor. Takes ownership of `positions`.
 *
 * @param scaleOf Returns the scale of the tensor with this index, which is at most 1.
 */
export function encodeScaled(
  residual: Float32Array,
  positions: Uint32Array,
  context: CodecContext,
  scaleOf: (tensor: number) => number,
): { readonly encoded: EncodedDelta; readonly delta: Delta } {
  const { layout, range, unit } = context;
  const entries = { positions, levels: new Int32Array(positions.length) };
  const magnitudes = [...runsByTensor(positions, layout)].flatMap((run) => {
    const scale = scaleOf(tensorIndexAt(layout, positions[run.low]!));
    return quantize(residual, entries, run, unit).map((magnitude) => Math.max(1, Math.round(scale * magnitude)));
  });
  const payload = write(entries, range);
  return { encoded: { magnitudes, payload }, delta: dequantize(entries, magnitudes, context) };
}

/** Sets the levels of a run of entries in one tensor, and returns that tensor's magnitudes. */
function quantize(residual: Float32Array, { positions, levels }: Levels, { low, high }: Range, unit: number): number[] {
  let [least, most] = [Number.POSITIVE_INFINITY, 0];
  for (let i = low; i < high; i++) {
    least = Math.min(least, Math.abs(residual[positions[i]!]!));
    most = Math.max(most, Math.abs(residual[positions[i]!]!));
  }
  requireFinite(most);
  const finest = Math.min(most, MAX_MAGNITUDE * unit) / 2 ** (MAX_LEVEL_BITS - 2);
  const step = Math.max(1, fixedPointValue(Math.max(finest, least / DEAD_ZONE), unit));
  let [sum, ones] = [0, 0];
  for (let i = low; i < high; i++) {
    const entry = residual[positions[i]!]!;
    const size = Math.min(Math.abs(entry) / unit, MAX_MAGNITUDE);
    const level = Math.max(1, Math.floor(size / step + 1 - DEAD_ZONE));
    levels[i] = (1 - 2 * +(entry < 0)) * level;
    if (level > 1) continue;
    sum += size;
    ones++;
  }
  const first = ones === 0 ? step : Math.max(1, Math.round(sum / ones));
  return ones === high - low ? [first] : [first, step];
}

/** Replaces the levels with their values. */
function dequantize(
  { positions, levels }: Levels,
  magnitudes: EncodedDelta['magnitudes'],
  { layout, range }: CodecContext,
): Delta {
  let used = 0;
  const next = () => {
    const magnitude = magnitudes[used++];
    if (magnitude === undefined) throw invalidUpdate('magnitudes', 'are fewer than the tensors in the update need');
    if (!isMagnitude(magnitude)) throw invalidUpdate('magnitudes', 'contain a value out of bounds');
    return magnitude;
  };
  for (const { low, high } of runsByTensor(positions, layout)) {
    const first = next();
    let step = 0;
    for (let i = low; i < high; i++) {
      const sign = signOf(levels[i]!);
      const level = sign * levels[i]!;
      if (level > 1 && step === 0) step = next();
      levels[i] = sign * (level === 1 ? first : Math.min(MAX_MAGNITUDE, first + (level - 1) * step));
    }
  }
  if (used < magnitudes.length) throw invalidUpdate('magnitudes', 'are more than the tensors in the update need');
  return { positions, offset: range.low, values: levels };
}

/** Returns -1 or 1 without a branch, which random signs would mispredict half of the time. */
function signOf(level: number): number {
  return (level >> 31) | 1;
}

function write({ positions, levels }: Levels, range: Range): Uint8Array {
  const writer = new BitWriter(2 * positions.length);
  const gaps = gapsOf(positions, range);
  const rice = beginList(writer, gaps.length, range);
  const higher: number[] = [];
  for (let i = 0; i < gaps.length; i++) {
    writeRice(writer, gaps[i]!, rice);
    writer.write(levels[i]! >>> 31, 1);
    if (signOf(levels[i]!) * levels[i]! > 1) higher.push(i);
  }
  const higherRice = beginList(writer, higher.length, { low: 0, high: levels.length });
  let next = 0;
  for (const i of higher) {
    writeRice(writer, i - next, higherRice);
    next = i + 1;
    // This is Elias's gamma code.
    const excess = Math.abs(levels[i]!) - 1;
    const bits = 31 - Math.clz32(excess);
    writer.writeUnary(bits);
    writer.write(excess - (1 << bits), bits);
  }
  return writer.finish();
}

/** Writes the number of positions in a list, and returns the Rice code of its gaps. */
function beginList(writer: BitWriter, count: number, range: Range): AdaptiveRice {
  writer.writeLong(count, countBits(range));
  return new AdaptiveRice(range.high - range.low, count);
}

function read(payload: Uint8Array, range: Range): Levels {
  const reader = new BitReader(payload);
  const count = readCount(reader, range);
  const [positions, levels] = [new Uint32Array(count), new Int32Array(count)];
  const rice = new AdaptiveRice(range.high - range.low, count);
  // Each gap must leave room for the entries after it.
  for (let i = 0, next = range.low; i < count; i++) {
    next += readRice(reader, rice, range.high - next - (count - i));
    positions[i] = next++;
    levels[i] = 1 - 2 * reader.read(1);
  }
  const higher = readCount(reader, { low: 0, high: count });
  const higherRice = new AdaptiveRice(count, higher);
  for (let k = 0, next = 0; k < higher; k++) {
    next += readRice(reader, higherRice, count - next - (higher - k));
    const bits = reader.readUnary(MAX_LEVEL_BITS - 1);
    levels[next++]! *= 1 + (1 << bits) + reader.read(bits);
  }
  reader.finish();
  return { positions, levels };
}
