import type { Engine } from '../../../peer/engine/engine.ts';

/** A fixed share counts as trained on if its peer has taken this fraction of another's steps before it was lost. */
const MIN_FIXED_SHARE_STEPS = 0.9;

interface SplittingLoop {
  /** Loops with a shared total of steps have done all of it, and one that was stopped has asked for no more. */
  readonly isDone: boolean;
  readonly hasFixedShare: boolean;
}

/** Returns the lost shards whose shares of split data nobody has finished, in ascending order. */
export function lostShares(engine: Engine, { isDone, hasFixedShare }: SplittingLoop): number[] {
  const { data, node } = engine;
  if (!hasFixedShare) return isDone ? [] : engine.withoutExpelled(data.unfinishedShards());
  const stepsOf = (shard: number) =>
    Math.max(0, ...[...node.members.all()].flatMap(({ status, samples }) => (status?.shard === shard ? samples : [])));
  // A peer that never started got no share.
  const isShort = (steps: number) => steps > 0 && steps < MIN_FIXED_SHARE_STEPS * node.metrics.swarm.own;
  return engine.withoutExpelled(data.lostShards.filter((shard) => isShort(stepsOf(shard))));
}
