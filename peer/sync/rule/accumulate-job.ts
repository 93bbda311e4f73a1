import type { Job } from '../../../src/kernels/job-pool.ts';
import { combineRows, type Difference, type Matrix, matrixOf, sumOf } from '../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../src/kernels/workspace.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import type { SyncedTensor } from '../../accumulator/synced-tensor.ts';
import { BlockVectors, type VectorViews } from '../../accumulator/vectors/block-vectors.ts';
import type { Block } from './blocks.ts';
import { DampedSum, type SyncConditions, type SyncedBlock } from './damped-sum.ts';
import { dominantPart } from './dominant-part.ts';
import type { Response } from './measured-gain.ts';
import type { Measures, TensorState } from './tensor-state.ts';

/** What has happened to a block since its last sync. */
export interface BlockHistory extends Pick<SyncedBlock, 'holdsEdit'> {
  /** Whether the change is a jump, that is, far too large to come from training steps. `load_state_dict` causes one. */
  readonly isJump: boolean;
  /** Whether the block has never been synced. */
  readonly isFirst: boolean;
}

export interface AccumulateInput {
  readonly tensor: Placed<SyncedTensor>;
  readonly unit: number;
  readonly state: TensorState;
  readonly gradient: Float32Array | null;
  readonly gain: number;
  readonly conditions: SyncConditions;
  /** Consecutive blocks of the tensor. Each of the arrays below covers exactly these blocks. */
  readonly blocks: readonly (Block & BlockHistory)[];
  readonly weights: Float32Array;
  /** The final sync of a run replaces the handed-out weights with `weights`. */
  readonly vectors: VectorViews;
  /** An output array for the shift, which is subtracted from the loop's next weights. */
  readonly shift: Float32Array | null;
}

export interface Accumulated {
  /** Null if no block had a change or a residual. */
  measures: Measures | null;
  isFinite: boolean;
  readonly energy: { tables: number; total: number };
  readonly response: Response;
  /**
   * Each block with its `shares`: for each row, the fraction of the unpublished change that this peer publishes. Empty
   * except in the final sync.
   */
  readonly concluded: { readonly block: Block & BlockHistory; readonly shares: Float32Array }[];
}

/**
 * Computes the change in some blocks of a tensor since their last sync, and adds that change to the residual according
 * to the damped sum. The phases of a block run back to back, while it is in the cache.
 */
export const accumulateJob: Job<AccumulateInput, Accumulated> = {
  name: 'accumulate',
  run(input) {
    const rule = new DampedSum(input.tensor, input.unit, input.state);
    const energy = { tables: 0, total: 0 };
    const result: Accumulated = { measures: null, isFinite: true, energy, response: rule.response, concluded: [] };
    rule.gain = input.gain;
    rule.gradient = input.gradient;
    input.shift?.fill(0);
    for (const block of input.blocks)
      if (result.isFinite) withWorkspace(() => accumulateBlock(rule, block, input, result));
    return result;
  },
};

function accumulateBlock(
  rule: DampedSum,
  block: Block & BlockHistory,
  input: AccumulateInput,
  result: Accumulated,
): void {
  const { conditions } = input;
  const { measures } = input.state;
  const first = input.blocks[0]!.low;
  const [low, high] = [block.low - first, block.high - first];
  const weights = input.weights.subarray(low, high);
  const vectors = new BlockVectors(input.vectors, { low, high });
  if (vectors.isIdle(weights)) return;
  const difference = vectors.changeTo(weights, block.columns, rule.skipped.subarray(block.firstRow));
  const energy = sumOf(difference.energies);
  result.measures = measures;
  result.isFinite = Number.isFinite(energy);
  if (!result.isFinite) return;
  if (conditions.finalOthers !== null) vectors.keep(weights);
  // Treat a block's first change as an edit that all peers have made, because there are no earlier changes to compare
  // it with. Do not do so if `overlap` is 0, which means that no other peer updates the rows that this peer trains.
  const synced = { ...block, ...difference, isEdit: block.isJump || (block.isFirst && measures.overlap > 0) };
  const { change } = difference;
  if (conditions.soloFactor !== null)
    vectors.addToResidual(change, change, rule.soloFactors(synced, conditions.soloFactor));
  else if (conditions.finalOthers === null) {
    const shift = addDamped(rule, synced, vectors, conditions);
    if (shift !== null) input.shift!.set(shift.values, low);
  } else {
    // If the block holds a jump, weight all peers equally, even those that stopped training long ago. Their shares of
    // the jump then sum to 1.
    const ending = block.isJump ? { ...conditions, finalOthers: conditions.members - 1 } : conditions;
    const { factors, shares } = rule.finalFactors(synced, ending);
    vectors.addToResidual(change, change, factors);
    result.concluded.push({ block, shares: shares.slice() });
    return;
  }
  result.energy.total += energy;
  if (measures.isTable && !rule.view.isVector) result.energy.tables += energy;
}

/** Adds a block's change to the residual. Returns the shift, which overwrites that change, or null if there is none. */
export function addDamped(
  rule: DampedSum,
  block: SyncedBlock & Difference,
  vectors: BlockVectors,
  conditions: SyncConditions,
): Matrix | null {
  const { change, columns } = block;
  const plan = rule.plan(block, vectors.residualEnergy(columns), conditions);
  const gradient = plan.split && rule.gradient && matrixOf(rule.gradient, columns);
  const dominant = plan.split ? dominantPart(block, { ...plan.split, gradient }) : change;
  rule.observe(block, plan, conditions.effectivePeers, change.values, dominant.values);
  rule.offer(block, vectors.addToResidual(change, dominant, rule.residualFactors(block, plan, conditions)));
  const shiftFactors = rule.shiftFactors(block, plan, conditions);
  if (shiftFactors === null) return null;
  combineRows(change.values, dominant, dominant, shiftFactors);
  return change;
}
