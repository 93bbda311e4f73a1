import type { FetchedSnapshot } from '../../protocols/snapshot/snapshot-fetch.ts';
import { isOf, type OriginKey, peerOf } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import type { Adoption } from '../accumulator/accumulator-host.ts';
import type { SplitBase } from '../accumulator/vectors/split-base.ts';

type Entries = readonly (readonly [OriginKey, number])[];

/** Describes what happens to a peer's updates if it adopts a snapshot, that is, replaces its shared sum with it. */
export interface AdoptionPlan {
  /** The peer's version vector after the adoption. */
  readonly vector: Entries;
  /** Updates that the snapshot lacks and that can be replayed from the local log, in order for each origin. */
  readonly replay: readonly LogEntry[];
  /**
   * The number of other origins' updates that are in neither the snapshot nor the replay. Their owners republish them.
   */
  readonly othersGivenUp: number;
  /** How many of those this peer has published under a former origin, as before a restart. */
  readonly formerDropped: number;
  /** The number of updates that remain of each such origin. */
  readonly formerKept: Entries;
  /** The number of this peer's own updates that are in the snapshot or the replay. */
  readonly ownKept: number;
  /** The number of this peer's own updates that are in neither the snapshot nor the replay. */
  readonly ownDropped: number;
  /**
   * Those of this peer's dropped updates that are still in the log. They start after sequence number `putBackAbove`.
   */
  readonly putBack: readonly LogEntry[];
  readonly putBackAbove: number;
}

export interface LocalUpdates {
  /** The origin that the peer publishes under. */
  readonly origin: OriginKey;
  /** The version vector of all received and published updates. */
  readonly arrived: VersionVector;
  readonly log: UpdateLog;
}

/** Plans the adoption of a snapshot that has the version vector `snapshot`. */
export function planAdoption({ origin: own, arrived, log }: LocalUpdates, snapshot: Entries): AdoptionPlan {
  const after = new VersionVector(snapshot);
  const replay: LogEntry[] = [];
  const formerKept: [OriginKey, number][] = [];
  let dropped = 0;
  let formerDropped = 0;
  for (const [origin, sequence] of arrived.entries()) {
    for (const entry of entriesFrom(log, origin, after.get(origin))) {
      replay.push(entry);
      after.advance(origin, entry.to);
    }
    const lacking = Math.max(0, sequence - after.get(origin));
    dropped += lacking;
    if (lacking === 0 || origin === own || !isOf(origin, peerOf(own))) continue;
    formerDropped += lacking;
    formerKept.push([origin, after.get(origin)]);
  }
  const ownKept = after.get(own);
  const ownDropped = Math.max(0, arrived.get(own) - ownKept);
  const putBack = ownDropped > 0 ? [...entriesFrom(log, own, log.floor(own))] : [];
  const putBackAbove = putBack[0]?.from ?? arrived.get(own);
  const othersGivenUp = dropped - ownDropped;
  return {
    vector: [...after.entries()],
    replay,
    othersGivenUp,
    formerDropped,
    formerKept,
    ownKept,
    ownDropped,
    putBack,
    putBackAbove,
  };
}

/** Returns the number of updates that the peer would drop under this plan. */
export function droppedUpdates({ othersGivenUp, ownDropped }: AdoptionPlan): number {
  return othersGivenUp + ownDropped;
}

/**
 * Converts a plan to instructions for the accumulator.
 *
 * @param next The new origin, or null if no updates are dropped.
 * @param base Without it, only the dropped updates that are still in the log are kept.
 */
export function adoptionOf(
  { bytes, vector }: FetchedSnapshot,
  plan: AdoptionPlan,
  next: OriginKey | null,
  base: SplitBase | null,
): Adoption {
  const { replay, putBack, putBackAbove, ownKept, ownDropped, formerDropped, formerKept } = plan;
  const share = (ownDropped + formerDropped) / droppedUpdates(plan);
  const kept =
    base === null
      ? { above: putBackAbove, updates: putBack }
      : { above: ownKept, updates: [], merge: { base, share, replayed: replay, formerKept } };
  return { snapshot: bytes, vector, replay, abandoned: next && { ...kept, next } };
}

/** Returns the counts for the `adopted` event. */
export function countsOf({ putBack, ownDropped, othersGivenUp, formerDropped }: AdoptionPlan, isMerged: boolean) {
  return isMerged
    ? { putBack: ownDropped + formerDropped, lost: 0, othersGivenUp: othersGivenUp - formerDropped }
    : { putBack: putBack.length, lost: ownDropped - putBack.length, othersGivenUp };
}

/**
 * Whether this peer may adopt a snapshot. It may if it would drop no updates, or if the snapshot has more updates in
 * total. Ties are broken by digest. Totals never decrease, so two peers cannot adopt each other's snapshots and lose
 * the updates of both. See peer/catch-up/README.md.
 */
export function mayAdopt(plan: AdoptionPlan, arrived: VersionVector, snapshot: Entries): boolean {
  if (droppedUpdates(plan) === 0) return true;
  const theirs = new VersionVector(snapshot);
  const difference = theirs.total() - arrived.total();
  return difference === 0 ? arrived.digest() < theirs.digest() : difference > 0;
}

function* entriesFrom(log: UpdateLog, origin: OriginKey, from: number): Generator<LogEntry> {
  for (let entry = log.entryFrom(origin, from); entry !== null; entry = log.entryFrom(origin, entry.to)) yield entry;
}
