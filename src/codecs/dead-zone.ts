import { BitReader, BitWriter, invalidCode } from '../entropy-coding/bits.ts';
import {
  findHigher,
  fromLevels,
  type Levels,
  type ListFormat,
  magnitudeRange,
  readGaps,
  toLevels,
  writeGaps,
} from '../kernels/dead-zone.ts';
import type { Entries } from '../kernels/vectors.ts';
import { withWorkspace } from '../kernels/workspace.ts';
import type { Delta, Range } from '../sum/delta.ts';
import { fixedPointValue, isMagnitude, isWithin, MAX_MAGNITUDE, requireFinite } from '../sum/fixed-point.ts';
import { countBits, everyPosition, readCount, runsByTensor } from './gaps.ts';
import { type CodecContext, deltaMemory, type EncodedDelta, invalidUpdate, type UpdateCodec } from './update-codec.ts';

/** The dead zone reaches this many steps from zero. Each level above it is one step wide. */
export const DEAD_ZONE = 0.7;
/** A level has at most this many bits, which bounds its code. */
const MAX_LEVEL_BITS = 20;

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
    const positions = selected === null ? everyPosition(context.range) : selected;
    return encodeEntries({ positions, values: Float32Array.from(positions, (at) => residual[at]!) }, context);
  },

  decode: ({ magnitudes, payload }, context) => dequantize(read(payload, context), magnitudes, context),
  decodedWords: (payload, range) => 2 * readCount(readerAt(payload, 0), range),
};

/** Encodes the selected entries. */
export function encodeEntries(
  { positions: selected, values }: Entries,
  context: CodecContext,
): { readonly encoded: EncodedDelta; readonly delta: Delta } {
  const { layout, range, unit } = context;
  const [positions, levels] = deltaMemory(context.into, selected.length, selected.length);
  positions.set(selected);
  const entries = { positions, levels };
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
  const count = entries.levels.length;
  const writer = new BitWriter(2 * count);
  const writeList = (list: Levels, format: ListFormat) => {
    writer.writeLong(list.levels.length, countBits(format));
    writer.delegate((partial, writeBytes) => writeGaps(list, format, partial, writeBytes));
  };
  writeList(entries, { ...range, hasSigns: true });
  withWorkspace(() => writeList(findHigher(entries.levels), { low: 0, high: count, hasSigns: false }));
  return writer.finish();
}

function read(payload: Uint8Array, { range, into }: CodecContext): Levels {
  const entries = readList(payload, 0, { ...range, hasSigns: true }, into);
  const higher = readList(payload, entries.end, { low: 0, high: entries.levels.length, hasSigns: false });
  readerAt(payload, higher.end).finish();
  for (let k = 0; k < higher.levels.length; k++) entries.levels[higher.positions[k]!]! *= higher.levels[k]!;
  return entries;
}

function readList(
  payload: Uint8Array,
  firstBit: number,
  format: ListFormat,
  into?: Int32Array,
): Levels & { readonly end: number } {
  const count = readCount(readerAt(payload, firstBit), format);
  const [positions, levels] = deltaMemory(into, count, count);
  const list = { positions, levels };
  const end = readGaps(payload, firstBit + countBits(format), format, list);
  if (typeof end === 'string') throw invalidCode(end);
  return { ...list, end };
}

function readerAt(payload: Uint8Array, bit: number): BitReader {
  const reader = new BitReader(payload.subarray(Math.floor(bit / 8)));
  reader.read(bit % 8);
  return reader;
}
