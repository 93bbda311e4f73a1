import type { PeerReport } from '../../../peer/events/events.ts';
import { describeMissing } from '../../../peer/membership/shard-coverage.ts';
import type { Failure } from '../../../src/support/errors.ts';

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
  const problem = cutOff
    ? 'this peer has ended apart from the majority of the swarm, so its model is not a shared result'
    : describeMissing(missingShards!);
  const kept = state === null ? 'the model is still in memory' : `the model is still in memory, and in ${state}`;
  const fix = cutOff
    ? 'restore the connection, and start all peers again'
    : splitsData
      ? 'start all peers again with state folders, or pass max_steps and iterate over the share, so that the others can take it over'
      : 'train further with all peers, and pass max_steps so that they end together; only if they all have the same data, use swarm.split';
  return { code: 'SWARM_INCOMPLETE', problem, hint: `${kept}; ${fix}` };
}
