import { scaleAndAddEntries } from '../../src/kernels/scatter.ts';
import type { Range } from '../../src/sum/delta.ts';
import { relativeStep, sampleEntries } from '../accumulator/guards/step-size.ts';
import type { Learner } from './learner.ts';
import type { RowSample, StoredWeights, WeightChanges, WeightStore } from './weight-store.ts';

/** The store of a learner that trains through `LocalWeights`. */
export class HostWeightStore implements WeightStore {
  readonly #values: Float32Array;
  readonly #learner: Learner;
  #before: number[] = [];

  constructor(values: Float32Array, learner: Learner) {
    this.#values = values;
    this.#learner = learner;
  }

  change({ replaced, added }: WeightChanges): void {
    if (replaced !== null) this.#values.set(replaced.values, replaced.offset);
    for (const entries of added) scaleAndAddEntries(this.#values, entries, 1);
    this.#before = sampleEntries(this.#values);
  }

  read(range: Range | null, momentumRows: readonly RowSample[], into?: Float32Array): StoredWeights {
    const values = this.#values.subarray(range?.low, range?.high ?? 0);
    into?.set(values);
    return {
      values: into ?? values.slice(),
      momentum: momentumRows.map((rows) => sampleRows(this.#learner.orthogonalizedMomentum!, rows)),
      stepSize: relativeStep(this.#before, sampleEntries(this.#values)),
    };
  }

  readState(): Float32Array[] {
    return (this.#learner.optimizerState ?? []).map((vector) => vector.slice());
  }

  restoreState(fill: (vectors: readonly Float32Array[]) => void): void {
    fill(this.#learner.optimizerState ?? []);
  }
}

function sampleRows(vector: Float32Array, { low, high, columns, stride }: RowSample): Float32Array {
  const sample = new Float32Array(columns * Math.ceil((high - low) / columns / stride));
  for (let at = 0; at < sample.length; at += columns)
    sample.set(vector.subarray(low + stride * at, low + stride * at + columns), at);
  return sample;
}
