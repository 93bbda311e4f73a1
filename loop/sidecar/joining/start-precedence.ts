import {
  DENSE_BITS,
  type Launch,
  type Precedence,
  precedences,
  type Replica,
} from '../../../protocols/tensors/messages.ts';
import type { PeerName } from '../../../src/sum/origin.ts';

interface Candidate {
  readonly name: PeerName;
  readonly shard: number | null;
  readonly precedence: Precedence;
  readonly launch?: Launch | undefined;
  readonly replica?: Replica | undefined;
}

/** Returns the order of these peers by whose initial weights take precedence. */
export function precedenceAmong(candidates: readonly Candidate[]): (a: Candidate, b: Candidate) => number {
  const ageOf = (each: Candidate) => (isCommitted(each) ? Number.MAX_SAFE_INTEGER : stepOf(each));
  const latest = Math.max(...candidates.map(ageOf));
  const detailOf = (each: Candidate) => {
    const isLossy = !isCommitted(each) && isMoreCompressed(each, candidates);
    if (isLossy && each.replica!.isPruned) return -1;
    if (!isRecent(ageOf(each), latest)) return 0;
    // Between syncs, a replica has no exact zeros, so any checkpoint of a compressing loop may hold one.
    return isLossy && stepOf(each) > 0 ? bitsOf(each) : DENSE_BITS;
  };
  return (a, b) =>
    detailOf(b) - detailOf(a) ||
    ageOf(b) - ageOf(a) ||
    precedences.indexOf(b.precedence) - precedences.indexOf(a.precedence) ||
    shardOf(a) - shardOf(b) ||
    (a.name < b.name ? -1 : 1);
}

/**
 * Returns whether `self` yields to `leader` only because its weights are pruned, although `leader` has no checkpoint to
 * replace them. The other peers may have loaded no weights at all, so neither side's are safe to start from.
 */
export function losesOnlyCopy(self: Candidate, leader: Candidate, others: readonly Candidate[]): boolean {
  if (!self.replica?.isPruned || !isMoreCompressed(self, others)) return false;
  if (stepOf(leader) > 0 && isRecent(stepOf(leader), stepOf(self))) return false;
  return others.every(
    (other) => other.precedence !== 'restored' && (stepOf(self) - stepOf(other) || shardOf(other) - shardOf(self)) > 0,
  );
}

export function isCommitted({ precedence }: Pick<Candidate, 'precedence'>): boolean {
  return precedence === 'restored' || precedence === 'settled';
}

/** The latest of a loop's periodic checkpoints has at least half of the run's steps. */
function isRecent(step: number, latest: number): boolean {
  return step >= latest / 2;
}

function isMoreCompressed(candidate: Candidate, others: readonly Candidate[]): boolean {
  return others.some((other) => bitsOf(other) > bitsOf(candidate));
}

function bitsOf({ replica }: Candidate): number {
  return replica?.bits ?? DENSE_BITS;
}

function stepOf({ launch }: Candidate): number {
  return launch?.step ?? 0;
}

function shardOf({ shard }: Candidate): number {
  return shard ?? Number.MAX_SAFE_INTEGER;
}
