import { FoundEntries } from '../kernels/vectors.ts';
import { withWorkspace } from '../kernels/workspace.ts';
import { tensorIndexAt, tensorSlices } from '../sum/tensor-layout.ts';
import { type Candidates, estimateFirstBin, findCandidates } from './candidates.ts';
import { deadZoneCodec, encodeEntries } from './dead-zone.ts';
import { binOf } from './magnitude-bins.ts';
import { MagnitudeHistogram } from './magnitude-histogram.ts';
import { type CodedUpdate, densityAtRate, MAX_SPARSE_RATE } from './rate-encoder.ts';
import type { CodecContext } from './update-codec.ts';

/** Entries below this fraction of their tensor's root mean square are never sent. They hold at most 4% of its energy. */
const FLOOR = 0.2;
/** An entry of a small tensor, such as a bias, affects more outputs. A tensor's rate follows this power of its size. */
const SIZE_EXPONENT = -1 / 3;

/**
 * Encodes a range of the residual with `deadZoneCodec`, in `rate` bits per parameter. The bits that a frozen
 * or sparse tensor cannot use go to the others. It usually reads the residual only once. Throws TRAINING_DIVERGED.
 */
export function encodeWithDeadZone(residual: Float32Array, rate: number, context: CodecContext): CodedUpdate {
  const { layout, unit } = context;
  const density = densityAtRate(rate) * Math.max(1, rate / MAX_SPARSE_RATE) ** 2;
  let wanted = Array.from(tensorSlices(layout, context.range), ({ low, high }) => ({
    range: { low, high },
    firstBin: Math.max(binOf(unit), estimateFirstBin(residual, { low, high }, density)),
  }));
  for (;;) {
    const result = withWorkspace(() => {
      const candidates = findCandidates(residual, wanted);
      const coded = encodeCandidates(candidates, rate, context);
      if (!Array.isArray(coded)) return coded;
      return candidates.map((each, index) => ({
        range: each.range,
        firstBin: coded.includes(index) ? floorBinOf(each, unit) : each.firstBin,
      }));
    });
    if (!Array.isArray(result)) return result;
    wanted = result;
  }
}

/** Selects and encodes the candidates of each tensor. If some have too few for their bits, it returns their indices instead. */
function encodeCandidates(
  candidates: readonly Candidates[],
  rate: number,
  context: CodecContext,
): CodedUpdate | number[] {
  const { layout, range, unit } = context;
  const slices = candidates.map((each) => {
    const floorBin = floorBinOf(each, unit);
    const histogram = new MagnitudeHistogram(each, floorBin);
    const need = each.firstBin <= floorBin ? histogram.bitsAt(0) : Number.POSITIVE_INFINITY;
    const { low, high } = each.range;
    const { size } = layout.tensors[tensorIndexAt(layout, low)]!;
    return { histogram, weight: size ** SIZE_EXPONENT * (high - low), need };
  });
  const allowed = waterFill(slices, rate * (range.high - range.low));
  const short = slices.flatMap(({ histogram, need }, index) =>
    need === Number.POSITIVE_INFINITY && histogram.bitsAt(0) < allowed[index]! ? index : [],
  );
  if (short.length > 0) return short;

  const selection = new FoundEntries(candidates.reduce((sum, { positions }) => sum + positions.length, 0));
  for (const [index, { histogram }] of slices.entries()) histogram.select(allowed[index]!, selection);
  const { positions, values, length } = selection;
  return { code: deadZoneCodec.id, ...encodeEntries({ positions: positions.subarray(0, length), values }, context) };
}

function floorBinOf({ energy, range }: Candidates, unit: number): number {
  return binOf(Math.max(unit, FLOOR * Math.sqrt(energy / (range.high - range.low))));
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
