import type { Member } from '../membership/member.ts';

/** A synchronous round waits only for peers that are at most this many rounds behind. */
const AWAITED_ROUNDS = 2;

/** Returns whether a peer that has trained on `ownSamples` should wait for a member's update of the same round. */
export function isUpdateDue({ status, samples }: Member, ownSamples: number, roundSamples: number): boolean {
  const isTraining = status?.state === 'ready' || status?.state === 'training';
  return isTraining && samples < ownSamples && samples >= ownSamples - AWAITED_ROUNDS * roundSamples;
}
