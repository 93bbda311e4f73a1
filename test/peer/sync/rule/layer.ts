import { BlockVectors } from '../../../../peer/accumulator/vectors/block-vectors.ts';
import { addDamped } from '../../../../peer/sync/rule/accumulate-job.ts';
import { DampedSum, type SyncConditions } from '../../../../peer/sync/rule/damped-sum.ts';
import { matrixOf, rowEnergies } from '../../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../../src/kernels/workspace.ts';

export const dot = (a: Float32Array, b: Float32Array) => a.reduce((sum, value, at) => sum + value * b[at]!, 0);

/** Returns the multiple of a direction that a vector contains. */
export const multipleOf = (direction: Float32Array, vector: Float32Array) =>
  dot(direction, vector) / dot(direction, direction);

export const vectorsOf = (residual: Float32Array) =>
  new BlockVectors({ residual, handedOut: new Float32Array(0) }, { low: 0, high: residual.length });

export function differenceOf(values: Float32Array, columns: number) {
  const change = matrixOf(values, columns);
  return { change, energies: rowEnergies(change), cosines: new Float32Array(change.rows) };
}

/**
 * One peer's rule for the first `rows` of a layer, without a swarm. `sync` returns the shift of the next weights, if there
 * is one.
 */
export function layerOf(
  side: number,
  conditions: Partial<SyncConditions>,
  { rows, matrixRows } = { rows: side, matrixRows: side },
) {
  const size = rows * side;
  const tensor = { name: 'w', shape: [matrixRows, side], probe: [], offset: 0, size: matrixRows * side };
  const rule = new DampedSum({ ...tensor, outputAxis: 'first', precision: 'float32' }, 2 ** -24);
  const residual = new Float32Array(size);
  const block = { low: 0, high: size, columns: side, firstRow: 0, holdsEdit: false };
  const steady = { inFlight: 0, weight: 1, conflict: 0, oscillation: 0, isStalled: false, soloFactor: null };
  const swarm = { ...steady, members: 4, receivedPasses: 1, rate: 0.01, ...conditions };
  const sync = (values: Float32Array, { isEdit = false, finalOthers = null as number | null } = {}) =>
    withWorkspace(() => {
      const synced = { ...block, ...differenceOf(values, side), isEdit };
      const now = { effectivePeers: swarm.members, ...swarm, finalOthers };
      if (finalOthers === null) return addDamped(rule, synced, vectorsOf(residual), now)?.values.slice();
      vectorsOf(residual).addToResidual(synced.change, synced.change, rule.finalFactors(synced, now).factors);
      return undefined;
    });
  return { rule, residual, sync };
}
