/** A pruner that needs nothing but the weights. */
export interface MagnitudePruner {
  readonly name: string;
  /**
   * Returns an importance threshold for each tensor, so that about a fraction `density` of all weights is kept. Every
   * tensor keeps at least one weight. A weight's importance is the magnitude of its value in `kernels`.
   */
  thresholds(kernels: readonly Float32Array[], density: number): number[];
}

/** One bin of a tensor's histogram of magnitudes. */
interface Bin {
  /** The lower edge of the bin. */
  readonly least: number;
  readonly count: number;
  /** The number of entries in higher bins, plus half of the entries in this bin. */
  readonly rank: number;
  /** The mean square of the entries in this bin. */
  readonly energy: number;
  /** The sum of squares of the entries in this bin and all higher bins. */
  readonly energyFrom: number;
}

/** Scores the weights in one bin. The lowest scores are pruned first. */
type Score = (bin: Bin, kernel: Magnitudes) => number;

/** Statistics of the magnitudes in a whole tensor. */
interface Magnitudes {
  readonly entries: number;
  readonly mean: number;
  readonly meanSquare: number;
}

/** Prunes every tensor to the same density. */
export const evenPruner = prunerBy('even', ({ rank }, { entries }) => -rank / entries);

/** Global magnitude pruning, with one threshold for all tensors. */
export const globalPruner = prunerBy('global', ({ energy }) => energy);

/** Uses one threshold, in units of each tensor's standard deviation (Han et al., Deep Compression, ICLR 2016). */
export const deviationPruner = prunerBy('by-deviation', ({ energy }, { meanSquare }) => energy / meanSquare);

/**
 * Sets each tensor's threshold to its mean magnitude plus a common multiple of its standard deviation (Guo et al.,
 * Dynamic Network Surgery, NIPS 2016).
 */
export const surgeryPruner = prunerBy('dynamic-surgery', ({ energy }, { mean, meanSquare }) => {
  const deviation = Math.sqrt(Math.max(0, meanSquare - mean ** 2));
  return (Math.sqrt(energy) - mean) / (deviation || 1);
});

/**
 * LAMP: scores a weight by its square divided by the sum of squares of all weights in its tensor that are at least as
 * large (Lee et al., Layer-adaptive Sparsity for the Magnitude-based Pruning, ICLR 2021, section 2.2).
 */
export const layerAdaptivePruner = prunerBy('layer-adaptive', ({ energy, energyFrom }) => energy / energyFrom);

/** The default comes first. */
export const magnitudePruners = [layerAdaptivePruner, evenPruner, globalPruner, deviationPruner, surgeryPruner];

function prunerBy(name: string, score: Score): MagnitudePruner {
  return {
    name,
    thresholds(kernels, density) {
      const bins = kernels.map((kernel) => binsOf(kernel));
      const ranked = bins.flatMap((each, kernel) => {
        const entries = kernels[kernel]!.length;
        const mean = each.reduce((sum, { count, energy }) => sum + count * Math.sqrt(energy), 0) / entries;
        const magnitudes = { entries, mean, meanSquare: (each.at(-1)?.energyFrom ?? 0) / entries };
        return each.map((bin) => ({ kernel, bin, worth: score(bin, magnitudes) }));
      });
      ranked.sort((one, other) => other.worth - one.worth);
      // Always keep the highest bin of each tensor.
      const thresholds = bins.map((each) => each[0]?.least ?? 0);
      let left = density * kernels.reduce((sum, kernel) => sum + kernel.length, 0);
      for (const { kernel, bin } of ranked) {
        left -= bin.count;
        if (left < 0) break;
        thresholds[kernel] = Math.min(thresholds[kernel]!, bin.least);
      }
      return thresholds;
    },
  };
}

/** Bins use a float32's 8 exponent bits and top 7 fraction bits, so each spans less than 0.8% of its value. */
const BIN_BITS = 15;
const DROPPED_BITS = 31 - BIN_BITS;

/** Returns the nonempty bins, highest first, ignoring zeros. A histogram needs one pass and avoids a sort. */
function binsOf(kernel: Float32Array): readonly Bin[] {
  const bits = new Uint32Array(kernel.buffer, kernel.byteOffset, kernel.length);
  const counts = new Uint32Array(2 ** BIN_BITS);
  for (let i = 0; i < bits.length; i++) counts[(bits[i]! & 0x7fffffff) >>> DROPPED_BITS]!++;
  const bins: Bin[] = [];
  let above = 0;
  let energyAbove = 0;
  for (let number = counts.length - 1; number > 0; number--) {
    const count = counts[number]!;
    if (count === 0) continue;
    const least = magnitudeOf(number);
    const energy = (least ** 2 + magnitudeOf(number + 1) ** 2) / 2;
    energyAbove += count * energy;
    bins.push({ least, count, rank: above + count / 2, energy, energyFrom: energyAbove });
    above += count;
  }
  return bins;
}

const scratch = new Uint32Array(1);
const scratchValue = new Float32Array(scratch.buffer);

function magnitudeOf(bin: number): number {
  scratch[0] = bin << DROPPED_BITS;
  return scratchValue[0]!;
}
