import { entriesBefore, extentOf } from '../../../src/codecs/gaps.ts';
import { fadeAndAdd } from '../../../src/kernels/elementwise.ts';
import { addInUnits, type Delta } from '../../../src/sum/delta.ts';
import type { TensorLayout } from '../../../src/sum/tensor-layout.ts';
import { MovingAverage } from '../../../src/support/moving-average.ts';

/** About this many entries are watched, in runs of 2^RUN_BITS. */
const SAMPLED_BITS = 17;
const RUN_BITS = 6;
/** Top-k sends an entry only now and then, so earlier windows fade by this factor instead of being dropped. */
const RETENTION = 0.7;
const SMOOTHING = 0.4;
/** The measurements up to which shards count as mixed, and from which they count as fully in conflict. */
const NOISE = 0.2;
const FULL = 0.5;
/**
 * Common progress hides the opposition early in a run, and for long with sparse updates. But momentum makes updates only this
 * persistent, so any excess adds to the opposition, by this factor.
 */
const MOMENTUM = { persistence: 0.8, factor: 4.5 };
/** Later, the model begins to fit each shard's own samples. */
const INITIAL_WINDOWS = 3;
/**
 * In those windows, the cosine with the others' updates is compared with the cosine with this peer's own earlier ones. In
 * simulations, their ratio was below this for most splits by class, and above it for random shards of 200 samples or more.
 */
const MIN_COMMON_SHARE = 0.1;

interface Window {
  readonly own: Float32Array;
  readonly others: Float32Array;
}

/** The inner product of a window's `own` and `others`, their energies, and the cosine of `own` with its history. */
type WindowSums = Record<'product' | 'ownEnergy' | 'othersEnergy' | 'ownCosine', number>;

/**
 * Detects non-IID shards from the updates alone. Their peers are in a tug of war: each keeps moving the weights in one
 * direction, and the others keep moving them back. Noise does not persist, and common progress is not undone.
 */
export class ShardConflict {
  /** From 0 for mixed shards to 1 for shards that pull the model apart. */
  level = 0;
  /** The energy of this peer's updates in the last window, relative to that of all others. NaN if there were none. */
  energyRatio = Number.NaN;
  /**
   * Whether this peer's first updates had a direction that the others did not share. Undefined until it has been measured.
   * Random shards agree at first. Their sampling noise pulls them apart only once the model overfits.
   */
  disagreedAtFirst: boolean | undefined;
  readonly #initial = { windows: 0, product: 0, ownEnergy: 0, othersEnergy: 0 };
  /** One run is sampled in every 2^periodBits entries. */
  readonly #periodBits: number;
  /** The position of each run. Those of the uniform sample come first. */
  readonly #starts: readonly number[];
  /** The runs of two samples. If most of a model never changes, a uniform one may hit no more than one noisy bias. */
  readonly #samples: Readonly<Record<'uniform' | 'perTensor', readonly number[]>>;
  readonly #length: number;
  /** The sums of the updates in the open window. */
  #open: Window;
  /** This peer's updates in the last window. They are not compared, because momentum and the residual link adjacent ones. */
  #last: Float32Array;
  /** This peer's updates in the windows before that. */
  readonly #earlier: Float32Array;
  readonly #measured = new MovingAverage(SMOOTHING);

  constructor({ size, tensors }: TensorLayout) {
    this.#periodBits = RUN_BITS + Math.max(0, Math.ceil(Math.log2(size)) - SAMPLED_BITS);
    const uniform = Array.from({ length: Math.ceil(size / 2 ** this.#periodBits) }, (_, run) => run);
    const offsets = this.#periodBits === RUN_BITS ? [] : tensors.flatMap((each) => (each.size > 0 ? each.offset : []));
    this.#starts = [...uniform.map((run) => run * 2 ** this.#periodBits), ...offsets];
    this.#samples = { uniform, perTensor: offsets.map((_, tensor) => uniform.length + tensor) };
    this.#length = this.#starts.length << RUN_BITS;
    this.#open = { own: new Float32Array(this.#length), others: new Float32Array(this.#length) };
    this.#last = new Float32Array(this.#length);
    this.#earlier = new Float32Array(this.#length);
  }

  published(delta: Delta): void {
    this.#add(delta, this.#open.own);
  }

  received(delta: Delta): void {
    this.#add(delta, this.#open.others);
  }

  /**
   * Call after a dozen steps or more, in which every partition has been published.
   *
   * @param isCommon Returns whether all peers train the tensor at a position, and most of its rows in each pass.
   * @param isLargeSwarm Its updates are so sparse that only the most persistent entries are sent, even with IID shards. An
   * excess of persistence then counts only while the others do not move in the same direction.
   * @param isCorrected Whether control variates align the updates, which then agree however much the shards differ.
   */
  endWindow(isCommon: (position: number) => boolean, isLargeSwarm = false, isCorrected = false): void {
    const earlier = this.#earlier;
    const { own, others } = this.#open;
    const { uniform, perTensor } = this.#samples;
    const changed = (runs: readonly number[]) => runs.filter((run) => hasAny(own, run) || hasAny(earlier, run)).length;
    const all = perTensor.length > 0 && changed(perTensor) > changed(uniform) ? perTensor : uniform;
    const { persistence, agreement, ...sums } = measureRuns(this.#open, earlier, all);
    this.energyRatio = sums.ownEnergy / sums.othersEnergy;
    this.#addInitial(sums, isCorrected);
    // What only this peer trains is persistent, and never opposed.
    const common = all.filter((run) => isCommon(this.#starts[run]!) && hasAny(others, run));
    const commonPersistence =
      common.length === all.length ? persistence : measureRuns(this.#open, earlier, common).persistence;
    const excess = isLargeSwarm && agreement > NOISE ? 0 : Math.max(0, commonPersistence - MOMENTUM.persistence) || 0;
    const measured = Math.min(persistence, MOMENTUM.factor * excess - agreement);
    // A window without updates of the others measures nothing.
    if (!Number.isNaN(measured)) this.#measured.add(measured);
    const level = Math.min(1, ((this.#measured.value ?? 0) - NOISE) / (FULL - NOISE));
    // The rule's response to a conflict weakens its signs, so the level holds for as long as any remain.
    this.level = level > 0 ? Math.max(this.level, level) : 0;
    fadeAndAdd(earlier, this.#last, RETENTION);
    this.#open = { own: this.#last.fill(0), others: others.fill(0) };
    this.#last = own;
  }

  #addInitial({ product, ownEnergy, othersEnergy, ownCosine }: WindowSums, isCorrected: boolean): void {
    if (this.disagreedAtFirst !== undefined || ownEnergy * othersEnergy === 0) return;
    const initial = this.#initial;
    if (!isCorrected || initial.windows === 0) {
      initial.product += product;
      initial.ownEnergy += ownEnergy;
      initial.othersEnergy += othersEnergy;
    }
    if (++initial.windows < INITIAL_WINDOWS) return;
    const cosine = initial.product / Math.sqrt(initial.ownEnergy * initial.othersEnergy);
    this.disagreedAtFirst = cosine < MIN_COMMON_SHARE * ownCosine;
  }

  #add(delta: Delta, into: Float32Array): void {
    const period = 2 ** this.#periodBits;
    const { low, high } = extentOf(delta);
    // The sample of a small model is the model itself.
    if (this.#periodBits === RUN_BITS) addInUnits(into, delta, 1);
    else for (let run = Math.floor(low / period); run * period < high; run++) this.#addRun(delta, run, into);
    for (const run of this.#samples.perTensor) {
      const start = this.#starts[run]!;
      if (start < high && start + (1 << RUN_BITS) > low) this.#addRun(delta, run, into);
    }
  }

  #addRun(delta: Delta, run: number, into: Float32Array): void {
    const { positions, offset, values } = delta;
    const start = this.#starts[run]!;
    const first = entriesBefore(delta, start) | 0;
    const after = entriesBefore(delta, start + (1 << RUN_BITS)) | 0;
    // Positions in a model are doubles, which would make these loops several times slower.
    const shift = ((run << RUN_BITS) + offset - start) | 0;
    if (positions === null) for (let k = first; k < after; k++) into[shift + k]! += values[k]!;
    else for (let k = first; k < after; k++) into[shift + positions[k]!]! += values[k]!;
  }
}

function hasAny(values: Float32Array, run: number): boolean {
  for (let i = run << RUN_BITS; i < (run + 1) << RUN_BITS; i++) if (values[i] !== 0) return true;
  return false;
}

/**
 * Compares this peer's updates and those of the others with the `earlier` ones, in some runs. `persistence` and `agreement`
 * are like cosines, but entries that only one vector has do not count.
 */
function measureRuns(
  { own, others }: Record<'own' | 'others', Float32Array>,
  earlier: Float32Array,
  runs: readonly number[],
): WindowSums & Record<'persistence' | 'agreement', number> {
  let product = 0;
  let earlierEnergy = 0;
  let ownEnergy = 0;
  let ownSigned = 0;
  let ownTotal = 0;
  let othersEnergy = 0;
  let othersSigned = 0;
  let othersTotal = 0;
  for (const run of runs) {
    for (let i = run << RUN_BITS; i < (run + 1) << RUN_BITS; i++) {
      const ours = own[i]!;
      const theirs = others[i]!;
      const before = earlier[i]!;
      product += ours * theirs;
      earlierEnergy += before * before;
      ownEnergy += ours * ours;
      ownSigned += ours * before;
      ownTotal += Math.abs(ours * before);
      othersEnergy += theirs * theirs;
      othersSigned += theirs * before;
      othersTotal += Math.abs(theirs * before);
    }
  }
  return {
    product,
    ownEnergy,
    othersEnergy,
    ownCosine: ownSigned / Math.sqrt(ownEnergy * earlierEnergy),
    persistence: ownSigned / ownTotal,
    agreement: othersSigned / othersTotal,
  };
}
