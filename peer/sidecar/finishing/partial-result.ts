import type { Failure } from '../../../src/support/errors.ts';
import type { PeerReport } from '../../events/events.ts';
import { describeMissing } from '../../membership/shard-coverage.ts';

/** Returns the error with which `finish` ends if the final model is that of only a part of the swarm, or else null. */
export function partialResult(
  { model, cutOff, missingShards }: Pick<PeerReport, 'model' | 'cutOff' | 'missingShards'>,
  state: string | null,
): Failure | null {
  if (model === 'own' || (!cutOff && missingShards === undefined)) return null;
  const problem = cutOff
    ? 'this peer has ended apart from the majority of the swarm, so its model is not a shared result'
    : describeMissing(missingShards!);
  const kept = state === null ? 'the model is still in memory' : `the model is still in memory, and in ${state}`;
  const fix = cutOff
    ? 'restore the connection, and start all peers again'
    : 'start all peers, or use swarm.split if every peer has all the data';
  return { code: 'SWARM_INCOMPLETE', problem, hint: `${kept}; ${fix}` };
}
