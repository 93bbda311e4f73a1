import { BitReader, BitWriter } from '../entropy-coding/bits.ts';
import { AdaptiveRice, readRice, writeRice } from '../entropy-coding/rice.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { countBits, everyPosition, gapsOf, readCount, readPositions, runsByTensor } from './gaps.ts';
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
    const entries = { positions, levels: new Int32Array(positions.length) };
    const magnitudes = [...runsByTensor(positions, context.layout)].flatMap((run) =>
      quantize(residual, entries, run, context.unit),
    );
    const payload = write(entries, context.range);
    return { encoded: { magnitudes, payload }, delta: dequantize(entries, magnitudes, context) };
  },

  decode: ({ magnitudes, payload }, context) => dequantize(read(payload, context.range), magnitudes, context),
};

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
    levels[i] = entry < 0 ? -level : level;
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
      const level = Math.abs(levels[i]!);
      if (level > 1 && step === 0) step = next();
      levels[i] = Math.sign(levels[i]!) * Math.min(MAX_MAGNITUDE, first + (level - 1) * step);
    }
  }
  if (used < magnitudes.length) throw invalidUpdate('magnitudes', 'are more than the tensors in the update need');
  return { positions, offset: range.low, values: levels };
}

function write({ positions, levels }: Levels, range: Range): Uint8Array {
  const writer = new BitWriter(2 * positions.length);
  writeList(writer, positions, range, (i) => writer.write(levels[i]! < 0 ? 1 : 0, 1));
  const all = { low: 0, high: levels.length };
  const higher = everyPosition(all).filter((i) => Math.abs(levels[i]!) > 1);
  writeList(writer, higher, all, (k) => {
    // This is Elias's gamma code.
    const excess = Math.abs(levels[higher[k]!]!) - 1;
    const bits = 31 - Math.clz32(excess);
    writer.writeUnary(bits);
    writer.write(excess - (1 << bits), bits);
  });
  return writer.finish();
}

function read(payload: Uint8Array, range: Range): Levels {
  const reader = new BitReader(payload);
  const levels = new Int32Array(readCount(reader, range));
  const positions = readList(reader, levels.length, range, (i) => {
    levels[i] = 1 - 2 * reader.read(1);
  });
  const all = { low: 0, high: levels.length };
  readList(reader, readCount(reader, all), all, (_, i) => {
    const bits = reader.readUnary(MAX_LEVEL_BITS - 1);
    levels[i]! *= 1 + (1 << bits) + reader.read(bits);
  });
  reader.finish();
  return { positions, levels };
}

/** Writes the number of positions, and then each as a Rice-coded gap followed by the rest of its entry. */
function writeList(writer: BitWriter, positions: Uint32Array, range: Range, writeRest: (index: number) => void): void {
  const gaps = gapsOf(positions, range);
  const rice = new AdaptiveRice(range.high - range.low, gaps.length);
  writer.writeLong(gaps.length, countBits(range));
  for (let i = 0; i < gaps.length; i++) {
    writeRice(writer, gaps[i]!, rice);
    writeRest(i);
  }
}

function readList(
  reader: BitReader,
  count: number,
  range: Range,
  readRest: (index: number, position: number) => void,
): Uint32Array {
  const rice = new AdaptiveRice(range.high - range.low, count);
  return readPositions(count, range, (slack) => readRice(reader, rice, slack), readRest);
}
