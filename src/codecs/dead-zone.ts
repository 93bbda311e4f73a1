import { fromLevels, type Levels, magnitudeRange, readGaps, toLevels, writeGaps } from '../compute/simd/dead-zone.ts';
import { BitReader, BitWriter, invalidCode } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, isWithin, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { countBits, everyPosition, readCount, runsByTensor } from './gaps.ts';
import { type CodecContext, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** The dead zone reaches this many steps from zero. Each level above it is one step wide. */
export const DEAD_ZONE = 0.7;
/** A level has at most this many bits, which bounds its code. */
const MAX_LEVEL_BITS = 20;

/** Entries of the residual at ascending positions. `values` may be longer than `positions`. */
export interface Entries {
  readonly positions: Uint32Array;
  readonly values: Float32Array;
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
    return encodeEntries({ positions, values: Float32Array.from(positions, (at) => residual[at]!) }, context);
  },

  decode: ({ magnitudes, payload }, context) => dequantize(read(payload, context.range), magnitudes, context),
};

/** Encodes the selected entries. Takes ownership of `positions`. */
export function encodeEntries(
  { positions, values }: Entries,
  context: CodecContext,
): { readonly encoded: EncodedDelta; readonly delta: Delta } {
  const { layout, range, unit } = context;
  const entries = { positions, levels: new Int32Array(positions.length) };
  const magnitudes = [...runsByTensor(positions, layout)].flatMap(({ low, high }) =>
    quantize(values.subarray(low, high), entries.levels.subarray(low, high), unit),
  );
  const payload = write(entries, range);
  return { encoded: { magnitudes, payload }, delta: dequantize(entries, magnitudes, context) };
}

/** Sets the levels of the entries of one tensor, and returns that tensor's magnitudes. */
function quantize(entries: Float32Array, levels: Int32Array, unit: number): number[] {
  const { least, most } = magnitudeRange(entries);
  requireFinite(most);
  const finest = Math.min(most, MAX_MAGNITUDE * unit) / 2 ** (MAX_LEVEL_BITS - 2);
  const step = Math.max(1, fixedPointValue(Math.max(finest, least / DEAD_ZONE), unit));
  const { ones, sum } = toLevels(entries, levels, {
    largest: MAX_MAGNITUDE * unit,
    step: step * unit,
    offset: 1 - DEAD_ZONE,
  });
  const first = ones === 0 ? step : Math.max(1, fixedPointValue(sum / ones, unit));
  return ones === entries.length ? [first] : [first, step];
}

/** Replaces the levels with their values. */
function dequantize(
  { positions, levels }: Levels,
  magnitudes: EncodedDelta['magnitudes'],
  { layout }: CodecContext,
): Delta {
  let used = 0;
  const next = () => {
    const magnitude = magnitudes[used++];
    if (magnitude === undefined) throw invalidUpdate('magnitudes', 'are fewer than the tensors in the update need');
    if (!isMagnitude(magnitude)) throw invalidUpdate('magnitudes', 'contain a value out of bounds');
    return magnitude;
  };
  for (const { low, high } of runsByTensor(positions, layout)) {
    const run = levels.subarray(low, high);
    fromLevels(run, next(), isWithin(run, 1) ? 1 : next());
  }
  if (used < magnitudes.length) throw invalidUpdate('magnitudes', 'are more than the tensors in the update need');
  return { positions, offset: 0, values: levels };
}

function write(entries: Levels, range: Range): Uint8Array {
  const { levels } = entries;
  const writer = new BitWriter(2 * levels.length);
  writer.writeLong(levels.length, countBits(range));
  writer.delegate((partial, writeBytes) => writeGaps(entries, range, partial, writeBytes));
  const higher: number[] = [];
  for (let i = 0; i < levels.length; i++) if (levels[i]! > 1 || levels[i]! < -1) higher.push(i);
  writer.writeLong(higher.length, countBits({ low: 0, high: levels.length }));
  const higherRice = new AdaptiveRice(levels.length, higher.length);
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

function read(payload: Uint8Array, range: Range): Levels {
  const count = readCount(new BitReader(payload), range);
  const [positions, levels] = [new Uint32Array(count), new Int32Array(count)];
  const end = readGaps(payload, countBits(range), range, { positions, levels });
  if (typeof end === 'string') throw invalidCode(end);
  const reader = new BitReader(payload.subarray(Math.floor(end / 8)));
  reader.read(end % 8);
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
