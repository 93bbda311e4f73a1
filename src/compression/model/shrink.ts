import { countsOf, entropyBits } from '../../entropy-coding/entropy.ts';
import type { Layout } from '../../models/layout.ts';
import type { Choice } from '../budgets/allocation.ts';
import { budgetSearchOf } from '../budgets/budget-searches.ts';
import { evenPruner } from '../pruners/magnitude.ts';
import type { CompensatedRounding } from '../quantizers/compensated-rounding.ts';
import { inEvenSteps } from '../quantizers/even-steps.ts';
import { linearKMeans } from '../quantizers/k-means.ts';
import { halves, nearest } from '../quantizers/quantizer.ts';
import { shortestCode } from '../tensor-coders/tensor-coders.ts';
import { type CodedTensor, restoreTensors, type ShippedTensor } from './coded-tensor.ts';
import { type CurvatureSource, roundingsOf } from './curvature.ts';

/** What a kernel may keep of the entries that it has, and different values that any tensor may have: the dearest first. */
const SHARES = [1, 0.8, 0.65, 0.5, 0.4, 0.3, 0.2, 0.15, 0.1, 0.07, 0.05, 0.03];
const LEVELS = [64, 32, 16, 12, 8, 6, 5, 4, 3];
/** A kernel that has all values gets multiples of a step instead: shares of its entries' root mean square. */
const STEPS = [0.06, 0.12, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1, 1.15, 1.3];
/** Of the one trial of a tensor: coarse enough that the loss tells. */
const TRIED_LEVELS = 4;
const TRIED_STEP = 0.8;
/** A tensor that seems to lose less was lucky. */
const LEAST_RISE = 1e-5;
/** Their own losses may add up to more than the network loses: together tensors are allowed so many times the loss at first. */
const MOST_ESTIMATED = 8;

/** Up to so many multiply-adds every way to store a tensor is tried: there are hundreds. Else each tensor is tried once. */
const MOST_TRIED = 2 ** 34;
/** A search that does not end by itself takes about so many multiply-adds, and trials in these bounds. */
const SEARCHED = 2 ** 41;
const [FEWEST_TRIALS, MOST_TRIALS] = [32, 256];

/** Differences of two accuracies, of which exactly what is allowed must not count as more. */
const ROUNDING = 1e-9;

export interface ShrinkInit extends CurvatureSource {
  readonly layout: Layout;
  /** Accuracy that may be lost, as a share of all samples. */
  readonly loss: number;
  /** Accuracy of a network with these parameters, the flat vector. */
  readonly accuracyOf: (parameters: Float32Array) => Promise<number>;
  /** Multiply-adds that this takes. */
  readonly trialCost: number;
  /** Of `budgetSearches`; left out, the quickest. */
  readonly search?: string | undefined;
}

interface TriedTensor extends Choice {
  readonly tensor: ShippedTensor;
  /** The same, but that its errors make up for each other. It takes a while, and is made only where it is chosen. */
  readonly compensated?: () => CodedTensor;
}

/**
 * A trained replica in fewer bytes, with no training after it: density and values of each tensor are chosen by what the
 * network loses with each, so that all together lose no more than was allowed on the samples that it is judged by: on
 * others it may be a little more. Where nothing can be saved the tensors are returned as they were.
 */
export async function shrink(tensors: readonly ShippedTensor[], init: ShrinkInit): Promise<readonly ShippedTensor[]> {
  const { layout, accuracyOf } = init;
  const loss = init.loss + ROUNDING;
  const trained = new Float32Array(layout.size);
  restoreTensors(tensors, layout, trained);
  const accuracy = await accuracyOf(trained);
  const changed = trained.slice();
  const lossOf = async (others: readonly ShippedTensor[]) => {
    restoreTensors(others, layout, changed);
    return Math.max(0, accuracy - (await accuracyOf(changed)));
  };
  const triesOnce = init.trialCost > MOST_TRIED;
  const most = MOST_ESTIMATED * loss;
  const whole = layout.tensors.filter(
    ({ role }, index) => ['kernel', 'embedding'].includes(role) && tensors[index] instanceof Float32Array,
  );
  const roundings = await roundingsOf(whole, trained, init);
  const tried: TriedTensor[][] = [];
  for (const [index, slot] of layout.tensors.entries()) {
    const values = trained.subarray(slot.offset, slot.offset + slot.size);
    const rounding = roundings.get(slot);
    const shares = slot.role === 'kernel' && !rounding ? SHARES : [1];
    const measured = (smaller: CodedTensor) => lossOf(tensors.with(index, smaller));
    const lossWith = triesOnce ? await estimate(values, rounding, measured) : measured;
    const bytesOf = triesOnce ? aboutBytes : (tensor: ShippedTensor) => exactBytes(tensor, slot.shape);
    const allowed = triesOnce ? most : loss;
    const choices = await choicesOf(tensors[index]!, { values, shares, rounding, allowed, lossWith, bytesOf });
    tried.push(triesOnce ? choices : withoutLuck(choices, values, loss));
  }
  const stored = (places: readonly number[]) =>
    places.map((place, index) => tried[index]![place]!).map(({ tensor, compensated }) => compensated?.() ?? tensor);
  const places = await budgetSearchOf(init.search).search({
    tensors: tried,
    allowed: loss,
    mostEstimated: most,
    lossWith: (places) => lossOf(stored(places)),
    trials: Math.max(FEWEST_TRIALS, Math.min(MOST_TRIALS, Math.floor(SEARCHED / init.trialCost))),
  });
  return stored(places);
}

/** What the network loses with a tensor in the place of the one that it has. */
type LossWith = (smaller: CodedTensor) => Promise<number>;

/** Near its minimum a loss rises with the square of what is changed: one trial tells about all others. */
async function estimate(values: Float32Array, rounding: Trial['rounding'], measured: LossWith): Promise<LossWith> {
  const step = TRIED_STEP * rootMeanSquare(values);
  const trial = rounding ? inEvenSteps(values, step) : coded(values, TRIED_LEVELS);
  const rise = Math.max(LEAST_RISE, await measured(rounding ? inEvenSteps(values, step, rounding) : trial));
  const perSquare = rise / Math.max(Number.MIN_VALUE, squaresBetween(values, trial));
  return async (smaller) => perSquare * squaresBetween(values, smaller);
}

function squaresBetween(values: Float32Array, { codes, codebook }: CodedTensor): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += (values[i]! - (codes[i] === 0 ? 0 : codebook[codes[i]! - 1]!)) ** 2;
  return sum;
}

interface Trial {
  readonly values: Float32Array;
  readonly shares: readonly number[];
  /** Of a kernel that has all values. */
  readonly rounding: CompensatedRounding | undefined;
  readonly allowed: number;
  readonly lossWith: LossWith;
  readonly bytesOf: (tensor: ShippedTensor) => number;
}

/** A tensor as it is, and in all smaller ways that lose no more than is allowed. */
async function choicesOf(
  tensor: ShippedTensor,
  { values, shares, rounding, allowed, lossWith, bytesOf }: Trial,
): Promise<TriedTensor[]> {
  const choices: TriedTensor[] = [{ tensor, bytes: bytesOf(tensor), loss: 0 }];
  for (const share of shares) {
    const before = choices.length;
    const kept = largest(values, share);
    let isAnySmaller = false;
    const length = rootMeanSquare(kept);
    if (length === 0) break;
    for (const fineness of rounding ? STEPS : LEVELS) {
      const smaller = rounding ? inEvenSteps(kept, fineness * length) : coded(kept, fineness);
      const bytes = bytesOf(smaller);
      if (bytes >= choices[0]!.bytes) continue;
      isAnySmaller = true;
      const loss = await lossWith(smaller);
      // With fewer values it loses more.
      if (loss > allowed) break;
      let made: CodedTensor | undefined;
      const compensated = () => (made ??= inEvenSteps(kept, fineness * length, rounding));
      choices.push({ tensor: smaller, bytes, loss, ...(rounding && { compensated }) });
    }
    // And with fewer entries.
    if (isAnySmaller && choices.length === before) break;
  }
  return choices;
}

function rootMeanSquare(values: Float32Array): number {
  let [sum, count] = [0, 0];
  for (const value of values) {
    if (value === 0) continue;
    sum += value ** 2;
    count++;
  }
  return count === 0 ? 0 : Math.sqrt(sum / count);
}

/** Some samples are recognized by chance. What a tensor loses grows with the square of what is changed, up to what it may lose. */
function withoutLuck(choices: readonly TriedTensor[], values: Float32Array, allowed: number): TriedTensor[] {
  const squares = choices.map(({ tensor }) => (tensor instanceof Float32Array ? 0 : squaresBetween(values, tensor)));
  const most = Math.max(Number.MIN_VALUE, ...squares);
  return choices.map((choice, i) => ({ ...choice, loss: Math.max(choice.loss, (allowed * squares[i]!) / most) }));
}

/** This share of the entries that are not zero, the others zero. */
function largest(values: Float32Array, share: number): Float32Array {
  if (share === 1) return values;
  const density = (share * values.reduce((count, value) => count + (value === 0 ? 0 : 1), 0)) / values.length;
  const [threshold] = evenPruner.thresholds([values], density);
  return values.map((value) => (Math.abs(value) < threshold! ? 0 : value));
}

function coded(values: Float32Array, levels: number): CodedTensor {
  const kept = values.filter((value) => value !== 0);
  const codebook = kept.length === 0 ? kept : halves(linearKMeans.codebook(kept, levels));
  return { codes: Uint8Array.from(values, (value) => (value === 0 ? 0 : 1 + nearest(codebook, value))), codebook };
}

/** What a container needs for it. */
function exactBytes(tensor: ShippedTensor, shape: readonly number[]): number {
  if (tensor instanceof Float32Array) return tensor.byteLength;
  const { codes, codebook } = tensor;
  return 2 * codebook.length + shortestCode(codes, { shape, levels: codebook.length }).payload.length;
}

/** About that: coders come near the entropy, and take ten times as long to say. */
function aboutBytes(tensor: ShippedTensor): number {
  if (tensor instanceof Float32Array) return tensor.byteLength;
  return 2 * tensor.codebook.length + entropyBits(countsOf(tensor.codes), tensor.codes.length) / 8;
}
