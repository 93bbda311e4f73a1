import type { PeerReport } from '../../../peer/events/events.ts';
import { describeMissing, formatShards } from '../../../peer/membership/shard-coverage.ts';
import type { Failure } from '../../../src/support/errors.ts';

type Explanation = readonly [problem: string, fix: string];

const CUT_OFF: Explanation = [
  'this peer has ended apart from the majority of the swarm, so its model is not a shared result',
  'restore the connection, and start all peers again',
];
const DIFFERS = {
  code: 'SWARM_INCOMPLETE',
  problem:
    'the final models differ, because the peers changed different frozen tensors or large buffers, or the peer with the buffers was lost',
  hint: 'the model is still in memory; change the same tensors on every peer, or do so before joining',
} as const;

/** Returns the error with which `finish` ends if the final model is that of only a part of the swarm, or else null. */
export function partialResult(
  { model, cutOff, missingShards }: Pick<PeerReport, 'model' | 'cutOff' | 'missingShards'>,
  state: string | null,
  splitsData = false,
): Failure | null {
  if (model === 'own') return null;
  if (!cutOff && missingShards === undefined) return model === 'differs' ? DIFFERS : null;
  const kept = state === null ? 'the model is still in memory' : `the model is still in memory, and in ${state}`;
  const [problem, fix] = cutOff ? CUT_OFF : (splitsData ? lostShare : lostSite)(missingShards!, state);
  return { code: 'SWARM_INCOMPLETE', problem, hint: `${kept}; ${fix}` };
}

function lostSite(shards: readonly number[]): Explanation {
  const fix = 'train further with all peers, and pass max_steps so that they end together';
  return [describeMissing(shards), `${fix}; only if they all have the same data, use swarm.split`];
}

function lostShare(shards: readonly number[], state: string | null): Explanation {
  const problem = `the model lacks the rest of the share of ${formatShards(shards)}, which no other loop could take over`;
  const again =
    state === null ? 'pass state, so that such a run can be resumed' : 'start all peers again to train on it';
  return [problem, `${again}; the others take a share over if they pass max_steps and iterate over theirs`];
}
