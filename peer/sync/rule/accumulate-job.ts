import type { Job } from '../../../src/kernels/job-pool.ts';
import { subtractRows, sumOf } from '../../../src/kernels/matrices.ts';
import { withWorkspace } from '../../../src/kernels/workspace.ts';
import type { Placed } from '../../../src/sum/tensor-layout.ts';
import { isSame, isZero } from '../loop-weights.ts';
import type { SyncedTensor } from '../synced-tensor.ts';
import type { Block } from './blocks.ts';
import { DampedSum, type SyncConditions, type SyncedBlock } from './damped-sum.ts';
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
  /**
   * The weights that the loop was last given, plus the updates that the loop has collected since. The final sync of a
   * run overwrites this array with `weights`.
   */
  readonly handedOut: Float32Array;
  readonly residual: Float32Array;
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
 * to the damped sum.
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
  const partOf = (values: Float32Array) => values.subarray(block.low - first, block.high - first);
  const [before, after, residual] = [partOf(input.handedOut), partOf(input.weights), partOf(input.residual)];
  if (isSame(before, after) && isZero(residual)) return;
  const difference = subtractRows(before, after, block.columns, rule.skipped.subarray(block.firstRow));
  const energy = sumOf(difference.energies);
  result.measures = measures;
  result.isFinite = Number.isFinite(energy);
  if (!result.isFinite) return;
  if (conditions.finalOthers !== null) before.set(after);
  // Treat a block's first change as an edit that all peers have made, because there are no earlier changes to compare
  // it with. Do not do so if `overlap` is 0, which means that no other peer updates the rows that this peer trains.
  const synced = { ...block, ...difference, residual, isEdit: block.isJump || (block.isFirst && measures.overlap > 0) };
  if (conditions.soloFactor !== null) rule.keepAll(synced, conditions.soloFactor);
  else if (conditions.finalOthers === null) {
    const shift = rule.accumulate(synced, conditions);
    if (shift !== null) partOf(input.shift!).set(shift.values);
  } else {
    // If the block holds a jump, weight all peers equally, even those that stopped training long ago. Their shares of
    // the jump then sum to 1.
    const ending = block.isJump ? { ...conditions, finalOthers: conditions.members - 1 } : conditions;
    result.concluded.push({ block, shares: rule.conclude(synced, ending).slice() });
    return;
  }
  result.energy.total += energy;
  if (measures.isTable && !rule.view.isVector) result.energy.tables += energy;
}
