import { extentOf } from '../../../src/codecs/gaps.ts';
import type { Job, JobPool } from '../../../src/kernels/job-pool.ts';
import { Carries } from '../../../src/sum/carries.ts';
import { addInUnits, type Delta, intersects, type Range } from '../../../src/sum/delta.ts';
import { LinearHash } from '../../../src/sum/fingerprint.ts';
import { type AddedDelta, addDelta } from '../../../src/sum/replicated-sum.ts';
import type { SlicedTask } from '../../../src/support/sliced-task.ts';
import type { LeasedDelta } from '../delta-memory.ts';
import { type MeasuredDelta, type RowGrid, rowMagnitudesOf } from '../row-magnitudes.ts';
import type { Accumulator } from './accumulator.ts';

export type UpdateKind = 'published' | 'received';

interface AddInput {
  readonly delta: Delta;
  readonly sum: Int32Array;
  /** Null for a received update. */
  readonly residual: Float32Array | null;
  readonly unit: number;
  readonly hashSeed: number;
  readonly grids: readonly RowGrid[];
}

export const addJob: Job<AddInput, Required<Pick<AddedDelta & MeasuredDelta, 'added' | 'rows'>>> = {
  name: 'add',
  run({ delta, sum, residual, unit, hashSeed, grids }) {
    const carries = new Carries();
    addDelta(sum, delta, carries);
    if (residual !== null) addInUnits(residual, delta, -unit);
    const added = { fingerprint: new LinearHash(hashSeed).ofDelta(delta), carries: carries.entries() };
    return { added, rows: grids.map((grid) => rowMagnitudesOf(delta, grid)) };
  },
};

export interface UpdateAdderComponents {
  readonly pool: JobPool;
  readonly accumulator: Accumulator;
  /** Returns the matrices in a range whose rows the rule measures. */
  readonly gridsIn: (range: Range) => readonly RowGrid[];
}

/** Does the arithmetic of applying updates on a pool's threads, so that the accumulator only has to record them. */
export class UpdateAdder {
  readonly #components: UpdateAdderComponents;
  readonly #hashSeed: number;

  constructor(components: UpdateAdderComponents, hashSeed: number) {
    this.#components = components;
    this.#hashSeed = hashSeed;
  }

  /** Passes each update to `apply` in order, and then releases its delta. Without threads, `apply` does the arithmetic too. */
  *add<T extends { readonly delta: LeasedDelta }>(
    updates: readonly T[],
    kind: UpdateKind,
    apply: (update: T) => void,
  ): SlicedTask {
    const { pool, accumulator, gridsIn } = this.#components;
    const { sum, residual, unit } = accumulator;
    const arrays = {
      sum: sum.values,
      residual: kind === 'published' ? residual : null,
      unit,
      hashSeed: this.#hashSeed,
    };
    if (pool.threads === 0) for (const update of updates) apply(update);
    else {
      for (const run of disjointRuns(updates)) {
        yield* pool.forEach(run, addJob, {
          prepare: ({ delta: { lease: _, ...delta } }) => ({ ...arrays, delta, grids: gridsIn(extentOf(delta)) }),
          conclude: (output, update) => apply({ ...update, delta: { ...update.delta, ...output } }),
        });
      }
    }
    for (const { delta } of updates) delta.lease?.release();
  }
}

/** Splits updates into consecutive groups, within which none overlap. */
function disjointRuns<T extends { readonly delta: Delta }>(updates: readonly T[]): T[][] {
  const runs: T[][] = [[]];
  for (const update of updates) {
    if (runs.at(-1)!.some(({ delta }) => intersects(extentOf(delta), extentOf(update.delta)))) runs.push([]);
    runs.at(-1)!.push(update);
  }
  return runs;
}
