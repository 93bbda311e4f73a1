import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import type { LoopStatus } from '../../../protocols/status/messages.ts';
import { configError } from '../../../src/support/errors.ts';
import { formatCount } from '../../../src/support/format.ts';

/**
 * Throws CONFIG_INVALID if another peer has different values for the options that all must share. If some peers are
 * running, only they count, so that one wrong joiner does not make another fail.
 */
export function requireSameOptions({ members }: SwarmNode, ours: LoopStatus): void {
  const statuses = members.live().flatMap(({ status }) => (status?.loop ? status : []));
  // A peer that lists its applied updates without finishing is leaving.
  const staying = statuses.filter(({ state, applied }) => state === 'finishing' || applied === null);
  const running = staying.filter(({ state }) => state === 'training' || state === 'finishing');
  const stepsOf = ({ schedule }: LoopStatus) => (schedule === null ? 'none' : formatCount(schedule.maxSteps));
  for (const { shard, loop } of running.length > 0 ? running : staying) {
    const other = shard === null ? 'another peer' : `shard ${shard}`;
    if (ours.schedule?.maxSteps !== loop!.schedule?.maxSteps) {
      const problem = `this peer has ${stepsOf(ours)}, but ${other} has ${stepsOf(loop!)}`;
      throw configError('max_steps', problem, 'pass the same number on all peers');
    }
    if (!ours.hasLocalBuffers !== !loop!.hasLocalBuffers) {
      const problem = `is ${!ours.hasLocalBuffers} on this peer, but ${!loop!.hasLocalBuffers} on ${other}`;
      throw configError('broadcast_buffers', problem, 'pass the same value on all peers');
    }
  }
}

/**
 * Throws CONFIG_INVALID if frozen tensors differ and could not be copied. A checkpoint may rightly hold other values, as
 * for a moving average, so the peers then compare at the end only those that have not changed.
 *
 * @param step The latest step of a checkpoint that either script has loaded, or 0.
 */
export function requireSameConstants(differing: readonly string[], owner: string, step: number): void {
  if (differing.length === 0 || step > 0) return;
  const problem = `${differing[0]} differs from that of ${owner}, and the frozen tensors are too large to copy`;
  const hint =
    'load the same base model on every peer, seed any frozen layers that the script creates, and pass the step of a checkpoint that it has loaded';
  throw configError('model', problem, hint);
}
