import { type CodedTensor, restoreTensors, type StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { evenPruner } from '../../../src/compression/pruners/magnitude.ts';
import { linearKMeans } from '../../../src/compression/quantizers/k-means.ts';
import { nearest, toHalfCodebook } from '../../../src/compression/quantizers/quantizer.ts';
import type { Layout } from '../../../src/config/variable-layout.ts';
import { countNonzero, entropyBits, histogramOf } from '../../../src/entropy-coding/entropy.ts';
import { countProgress } from '../../../src/support/progress.ts';
import type { Choice } from '../budgets/allocation.ts';
import { budgetSearchOf } from '../budgets/budget-searches.ts';
import type { CompensatedRounding } from '../quantizers/compensated-rounding.ts';
import { quantizeUniform } from '../quantizers/even-steps.ts';
import { type CurvatureSource, roundingsOf } from './curvature.ts';

/** Candidate fractions of a weight matrix's nonzero entries to keep, and candidate codebook sizes, largest first. */
const KEPT_FRACTIONS = [1, 0.8, 0.65, 0.5, 0.4, 0.3, 0.2, 0.15, 0.1, 0.07, 0.05, 0.03];
const LEVELS = [64, 32, 16, 12, 8, 6, 5, 4, 3];
/** Candidate step sizes for uniform quantization of float weights, as multiples of the weights' RMS. */
const STEPS = [0.06, 0.12, 0.2, 0.3, 0.4, 0.5, 0.6, 0.7, 0.8, 0.9, 1, 1.15, 1.3];
/** Settings for the single trial used to estimate a tensor's sensitivity. They are coarse enough to affect accuracy. */
const TRIED_LEVELS = 4;
const TRIED_STEP = 0.8;
/** The minimum accuracy drop assumed for a trial. Anything smaller is measurement noise. */
const MIN_DROP = 1e-5;
/** Per-tensor drops can overestimate the combined drop, so the search starts with this multiple of the allowed drop. */
const INITIAL_BOUND_FACTOR = 8;

/**
 * If evaluating the model takes at most this many multiply-adds, every candidate is evaluated (there are hundreds).
 * Otherwise each tensor gets a single trial.
 */
const MAX_EXHAUSTIVE_COST = 2 ** 34;
/** The same bound for float weights. Their single trial has compensated rounding, which makes it as good a guide. */
const MAX_EXHAUSTIVE_FLOAT_COST = 2 ** 31;
/** The multiply-add budget of an open-ended search, and the bounds on its number of trials. */
const SEARCH_BUDGET = 2 ** 41;
const MIN_TRIALS = 32;
const MAX_TRIALS = 256;

/** Floating-point tolerance, so that a drop exactly equal to the limit is accepted. */
const ROUNDING = 1e-9;

export interface ShrinkInit extends CurvatureSource {
  readonly layout: Layout;
  /** The allowed drop in accuracy, as a fraction of all samples. */
  readonly loss: number;
  /** Evaluates the model's accuracy with the given flat parameter vector. */
  readonly accuracyOf: (parameters: Float32Array) => Promise<number>;
  /** Judges a whole compressed model, as `dropBound` does. Defaults to the drop in `accuracyOf`. */
  readonly dropOf?: (parameters: Float32Array) => Promise<number>;
  /** The cost of one `accuracyOf` call, in multiply-adds. */
  readonly trialCost: number;
  /** The name of a search in `budgetSearches`. Defaults to the fastest. */
  readonly search?: string | undefined;
}

interface Candidate extends Choice {
  readonly tensor: StoredTensor;
  /** Returns the tensor with error-compensated rounding. This is slow, so it runs only for chosen candidates. */
  readonly compensated?: () => CodedTensor;
}

/**
 * Post-training compression. Chooses each tensor's density and quantization so that accuracy drops by at most
 * `init.loss`. Returns the original tensors if nothing can be saved.
 */
export async function shrink(tensors: readonly StoredTensor[], init: ShrinkInit): Promise<readonly StoredTensor[]> {
  const { layout, accuracyOf } = init;
  const loss = init.loss + ROUNDING;
  const trained = new Float32Array(layout.size);
  restoreTensors(tensors, layout, trained);
  using trials = countProgress('compressing the model', 'trial');
  const accuracy = await accuracyOf(trained);
  const changed = trained.slice();
  const measuredDrop = async (parameters: Float32Array) => accuracy - (await accuracyOf(parameters));
  const lossOf = async (others: readonly StoredTensor[], dropOf = measuredDrop) => {
    restoreTensors(others, layout, changed);
    const drop = await dropOf(changed);
    trials.advance();
    return Math.max(0, drop);
  };
  const most = INITIAL_BOUND_FACTOR * loss;
  const whole = layout.tensors.filter(
    ({ role }, index) => ['kernel', 'embedding'].includes(role) && tensors[index] instanceof Float32Array,
  );
  const triesOnce = init.trialCost > (whole.length > 0 ? MAX_EXHAUSTIVE_FLOAT_COST : MAX_EXHAUSTIVE_COST);
  const roundings = await roundingsOf(whole, trained, init);
  const tried: Candidate[][] = [];
  for (const [index, slot] of layout.tensors.entries()) {
    const values = trained.subarray(slot.offset, slot.offset + slot.size);
    const rounding = roundings.get(slot);
    const shares = slot.role === 'kernel' && !rounding ? KEPT_FRACTIONS : [1];
    const measured = (smaller: CodedTensor) => lossOf(tensors.with(index, smaller));
    const lossWith = triesOnce ? await estimate(values, rounding, measured) : measured;
    const allowed = triesOnce ? most : loss;
    const choices = await choicesOf(tensors[index]!, { values, shares, rounding, allowed, lossWith });
    tried.push(triesOnce ? choices : withLossFloor(choices, values, loss));
  }
  const stored = (places: readonly number[]) =>
    places.map((place, index) => tried[index]![place]!).map(({ tensor, compensated }) => compensated?.() ?? tensor);
  const places = await budgetSearchOf(init.search).search({
    tensors: tried,
    allowed: loss,
    initialBound: most,
    lossWith: (places) => lossOf(stored(places), init.dropOf),
    trials: Math.max(MIN_TRIALS, Math.min(MAX_TRIALS, Math.floor(SEARCH_BUDGET / init.trialCost))),
  });
  return stored(places);
}

/** Returns the accuracy drop caused by replacing one tensor with a compressed version. */
type LossWith = (smaller: CodedTensor) => Promise<number>;

/** Estimates a tensor's accuracy drop from one trial, assuming that it is proportional to the squared weight error. */
async function estimate(values: Float32Array, rounding: Trial['rounding'], measured: LossWith): Promise<LossWith> {
  const step = TRIED_STEP * rootMeanSquare(values);
  const trial = rounding ? quantizeUniform(values, step) : quantizeKMeans(values, TRIED_LEVELS);
  const drop = Math.max(MIN_DROP, await measured(rounding ? quantizeUniform(values, step, rounding) : trial));
  const perSquare = drop / Math.max(Number.MIN_VALUE, squaredError(values, trial));
  return async (smaller) => perSquare * squaredError(values, smaller);
}

function squaredError(values: Float32Array, { codes, codebook }: CodedTensor): number {
  const levels = Float32Array.of(0, ...codebook);
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += (values[i]! - levels[codes[i]!]!) ** 2;
  return sum;
}

interface Trial {
  readonly values: Float32Array;
  readonly shares: readonly number[];
  /** Set only for weights that are not yet quantized. */
  readonly rounding: CompensatedRounding | undefined;
  readonly allowed: number;
  readonly lossWith: LossWith;
}

/** Returns the original tensor, followed by the smaller candidates whose accuracy drop is within the limit. */
async function choicesOf(
  tensor: StoredTensor,
  { values, shares, rounding, allowed, lossWith }: Trial,
): Promise<Candidate[]> {
  const choices: Candidate[] = [{ tensor, bytes: estimatedBytes(tensor), loss: 0 }];
  using progress = countProgress('quantizing a tensor', 'candidate');
  for (const share of shares) {
    const before = choices.length;
    const kept = pruneByMagnitude(values, share);
    let isAnySmaller = false;
    const length = rootMeanSquare(kept);
    if (length === 0) break;
    for (const fineness of rounding ? STEPS : LEVELS) {
      const smaller = rounding ? quantizeUniform(kept, fineness * length) : quantizeKMeans(kept, fineness);
      const bytes = estimatedBytes(smaller);
      progress.advance();
      if (bytes >= choices[0]!.bytes) continue;
      isAnySmaller = true;
      const loss = await lossWith(smaller);
      // Coarser quantization would lose even more accuracy.
      if (loss > allowed) break;
      let made: CodedTensor | undefined;
      const compensated = () => (made ??= quantizeUniform(kept, fineness * length, rounding));
      choices.push({ tensor: smaller, bytes, loss, ...(rounding && { compensated }) });
    }
    // No candidate at this density was accurate enough, so skip the lower densities.
    if (isAnySmaller && choices.length === before) break;
  }
  return choices;
}

/** Pruned entries do not count. */
function rootMeanSquare(values: Float32Array): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += values[i]! ** 2;
  return Math.sqrt(sum / Math.max(1, countNonzero(values)));
}

/**
 * Guards against candidates that scored well by chance. Each drop is raised to a floor proportional to the candidate's
 * squared weight error, with the largest error mapped to `allowed`.
 */
function withLossFloor(choices: readonly Candidate[], values: Float32Array, allowed: number): Candidate[] {
  const squares = choices.map(({ tensor }) => (tensor instanceof Float32Array ? 0 : squaredError(values, tensor)));
  const most = Math.max(Number.MIN_VALUE, ...squares);
  return choices.map((choice, i) => ({ ...choice, loss: Math.max(choice.loss, (allowed * squares[i]!) / most) }));
}

/** Magnitude pruning: keeps the largest `share` of the nonzero entries and zeroes the rest. */
function pruneByMagnitude(values: Float32Array, share: number): Float32Array {
  if (share === 1) return values;
  const density = (share * countNonzero(values)) / values.length;
  const [threshold] = evenPruner.thresholds([values], density);
  return values.map((value) => (Math.abs(value) < threshold! ? 0 : value));
}

function quantizeKMeans(values: Float32Array, levels: number): CodedTensor {
  const kept = new Float32Array(countNonzero(values));
  for (let i = 0, k = 0; i < values.length; i++) if (values[i] !== 0) kept[k++] = values[i]!;
  const codebook = kept.length === 0 ? kept : toHalfCodebook(linearKMeans.codebook(kept, levels));
  const codes = new Uint8Array(values.length);
  for (let i = 0; i < codes.length; i++) if (values[i] !== 0) codes[i] = 1 + nearest(codebook, values[i]!);
  return { codes, codebook };
}

/** Estimates the size from the entropy. The coders come close to it, but running them takes ten times as long. */
function estimatedBytes(tensor: StoredTensor): number {
  if (tensor instanceof Float32Array) return tensor.byteLength;
  return 2 * tensor.codebook.length + entropyBits(histogramOf(tensor.codes), tensor.codes.length) / 8;
}
