import { FoundEntries } from '../compute/simd/simd.ts';
import { tensorIndexAt, tensorSlices } from '../sum/tensor-layout.ts';
import { type Candidates, estimateFirstBin, findCandidates } from './candidates.ts';
import { deadZoneCodec, encodeScaled } from './dead-zone.ts';
import { binOf } from './magnitude-bins.ts';
import { MagnitudeHistogram } from './magnitude-histogram.ts';
import { type CodedUpdate, densityAtRate } from './rate-encoder.ts';
import type { CodecContext } from './update-codec.ts';

/** Entries below this fraction of their tensor's root mean square are never sent. They hold at most 4% of its energy. */
const FLOOR = 0.2;

const selection = new FoundEntries();

/** What an update has captured of one tensor's residual. */
export interface Capture {
  /** The index of the tensor in the layout. */
  readonly tensor: number;
  /** The fraction of its energy that the quantizer has missed. */
  readonly left: number;
  /** The factor on the quantized values. The rest of them stays in the residual too. */
  readonly scale: number;
}

export interface DeadZoneSetting {
  /** In bits per parameter. */
  readonly rate: number;
  /** The number of peers that publish. See `overlapScale`. */
  readonly peers: number;
}

export interface DeadZoneUpdate extends CodedUpdate {
  readonly captures: readonly Capture[];
}

/** Like `encodeCandidates`, but it may run on another thread, for which it copies the candidates at once. */
export type CandidateEncoder = (
  ...given: Parameters<typeof encodeCandidates>
) => DeadZoneUpdate | number[] | Promise<DeadZoneUpdate | number[]>;

/**
 * Encodes a range of the residual with `deadZoneCodec`. All tensors get the same rate, except that the bits that a frozen
 * or sparse one cannot use go to the others. It usually reads the residual only once. Throws TRAINING_DIVERGED.
 */
export async function encodeWithDeadZone(
  residual: Float32Array,
  setting: DeadZoneSetting,
  context: CodecContext,
  encode: CandidateEncoder = encodeCandidates,
): Promise<DeadZoneUpdate> {
  const { layout, unit } = context;
  const density = densityAtRate(setting.rate);
  let wanted = Array.from(tensorSlices(layout, context.range), ({ low, high }) => ({
    range: { low, high },
    firstBin: Math.max(binOf(unit), estimateFirstBin(residual, { low, high }, density)),
  }));
  for (;;) {
    const candidates = findCandidates(residual, wanted);
    const result = await encode(candidates, setting, context);
    if (!Array.isArray(result)) return result;
    wanted = candidates.map((each, index) =>
      result.includes(index) ? { ...each, firstBin: floorBinOf(each, unit) } : each,
    );
  }
}

/** Selects and encodes the candidates of each tensor. If some have too few for their bits, it returns their indices instead. */
export function encodeCandidates(
  candidates: readonly Candidates[],
  { rate, peers }: DeadZoneSetting,
  context: CodecContext,
): DeadZoneUpdate | number[] {
  const { layout, range, unit } = context;
  const slices = candidates.map((each) => {
    const floorBin = floorBinOf(each, unit);
    const histogram = new MagnitudeHistogram(each, floorBin);
    const need = each.firstBin <= floorBin ? histogram.bitsAt(0) : Number.POSITIVE_INFINITY;
    const { low, high } = each.range;
    return { tensor: tensorIndexAt(layout, low), energy: each.energy, histogram, weight: high - low, need };
  });
  const allowed = waterFill(slices, rate * (range.high - range.low));
  const short = slices.flatMap(({ histogram, need }, index) =>
    need === Number.POSITIVE_INFINITY && histogram.bitsAt(0) < allowed[index]! ? index : [],
  );
  if (short.length > 0) return short;

  selection.reserve(candidates.reduce((count, { values }) => count + values.length, 0));
  const { positions, values } = selection;
  const scales = new Map<number, number>();
  const ends = [0];
  for (const [index, { tensor, histogram, weight }] of slices.entries()) {
    ends.push(histogram.select(allowed[index]!, { positions, values }, ends[index]!));
    scales.set(tensor, overlapScale((ends[index + 1]! - ends[index]!) / weight, peers));
  }
  const selected = { positions: positions.slice(0, ends.at(-1)), values };
  const { encoded, delta } = encodeScaled(selected, context, (tensor) => scales.get(tensor)!);
  const captures = slices.flatMap(({ tensor, energy }, index) => {
    const scale = scales.get(tensor)!;
    const [low, high] = [ends[index], ends[index + 1]];
    const captured = capturedEnergy(values.subarray(low, high), delta.values.subarray(low, high), unit / scale);
    return energy === 0 ? [] : { tensor, left: Math.max(0, Math.min(1, 1 - captured / energy)), scale };
  });
  return { code: deadZoneCodec.id, encoded, delta, captures };
}

function floorBinOf({ energy, range }: Candidates, unit: number): number {
  return binOf(Math.max(unit, FLOOR * Math.sqrt(energy / (range.high - range.low))));
}

/** Returns by how much subtracting `factor` times the quantized values lowers the sum of the entries' squares. */
function capturedEnergy(entries: Float32Array, quantized: Int32Array, factor: number): number {
  let captured = 0;
  for (let k = 0; k < entries.length; k++) {
    const value = factor * quantized[k]!;
    captured += value * (2 * entries[k]! - value);
  }
  return captured;
}

/**
 * Returns the expected share of one peer in an entry that it sends, if each entry were averaged over its senders and all
 * peers sent this fraction of their entries. It falls from 1 for a sparse update to `1 / peers` for a dense one.
 */
function overlapScale(density: number, peers: number): number {
  return density === 0 ? 1 : Math.min(1, (1 - (1 - density) ** peers) / (peers * density));
}

/** Divides `total` in proportion to the weights, capping each share at its `need` (water-filling). */
function waterFill(claims: readonly { readonly weight: number; readonly need: number }[], total: number): number[] {
  let weights = claims.reduce((sum, { weight }) => sum + weight, 0);
  let rest = total;
  for (const { weight, need } of claims.toSorted((a, b) => a.need / a.weight - b.need / b.weight || 0)) {
    if (need / weight > rest / weights)
      return claims.map((each) => Math.min(each.need, (each.weight * rest) / weights));
    rest -= need;
    weights -= weight;
  }
  return claims.map(({ need }) => need);
}
