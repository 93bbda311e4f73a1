import type { Manifest } from '../../src/manifest.ts';
import { modelSpecOf } from '../../src/models/model-spec.ts';
import { manifestDigest } from '../../src/run-identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { formatCount } from '../../src/support/format.ts';
import type { PeerProcessLog } from './peer-process-log.ts';

/** Peers that were left out, and why. */
export interface LeftOut {
  readonly log: PeerProcessLog;
  readonly reason: string;
}

/**
 * Takes the peers of one run out of logs in which those of others may be. Peers of one run meet, and tell that they did: the
 * largest company is the run, of equal ones the latest. Who met none of it belongs to it all the same where its place was free
 * at that time: a swarm may have failed to meet.
 */
export function peersOfOneRun(
  manifest: Manifest,
  logs: readonly PeerProcessLog[],
): { readonly kept: PeerProcessLog[]; readonly leftOut: LeftOut[] } {
  const leftOut: LeftOut[] = [];
  const possible = logs.filter((log) => {
    const reason = contradiction(manifest, log);
    if (reason !== null) leftOut.push({ log, reason });
    return reason === null;
  });
  const [run = [], ...others] = companies(possible).sort(
    (one, other) => peersIn(other) - peersIn(one) || startMs(other) - startMs(one),
  );
  const kept = [...run];
  for (const company of others) {
    const reason = strangeness(kept, company);
    if (reason === null) kept.push(...company);
    else leftOut.push(...company.map((log) => ({ log, reason })));
  }
  return { kept, leftOut };
}

/** Why a peer cannot have run with this manifest; null where it may have. */
function contradiction(manifest: Manifest, { shard, events }: PeerProcessLog): string | null {
  for (const event of events) {
    if (event.type === 'listening' && event.manifest !== null && event.manifest !== manifestDigest(manifest)) {
      return 'ran with another manifest';
    }
    if (event.type === 'ready') {
      const { size } = modelSpecOf(manifest.model.topology).layout;
      const sizes = `${formatCount(event.parameters)} parameters, not ${formatCount(size)}`;
      if (event.parameters !== size) return `ran with another manifest: its model has ${sizes}`;
    }
  }
  if (shard === null || shard < manifest.peers) return null;
  return `ran with another manifest: it has shard ${shard}, and here are ${manifest.peers}`;
}

/** Why those who met none of the run are no part of it; null where they may be. */
function strangeness(run: readonly PeerProcessLog[], company: readonly PeerProcessLog[]): string | null {
  const theirs = 'met none of the other peers';
  if (startMs(run) > endMs(company) || startMs(company) > endMs(run)) return `${theirs}, and ran at another time`;
  const taken = new Set(run.map(({ shard }) => shard));
  return company.some(({ shard }) => taken.has(shard)) ? `${theirs}, and one of them has its shard` : null;
}

/** Groups those who met, whether themselves or through others, and all processes of a peer. */
function companies(logs: readonly PeerProcessLog[]): PeerProcessLog[][] {
  const leaders = new Map<PeerName, PeerName>();
  const leaderOf = (name: PeerName): PeerName => {
    let leader = name;
    for (let next = leaders.get(leader); next !== undefined; next = leaders.get(leader)) leader = next;
    if (leader !== name) leaders.set(name, leader);
    return leader;
  };
  for (const { peer, events } of logs) {
    for (const event of events) {
      if (event.type !== 'member') continue;
      const [one, other] = [leaderOf(peer), leaderOf(event.member)];
      if (one !== other) leaders.set(one, other);
    }
  }
  const groups = new Map<PeerName, PeerProcessLog[]>();
  for (const log of logs) {
    const leader = leaderOf(log.peer);
    groups.set(leader, [...(groups.get(leader) ?? []), log]);
  }
  return [...groups.values()];
}

function peersIn(company: readonly PeerProcessLog[]): number {
  return new Set(company.map(({ peer }) => peer)).size;
}

function startMs(company: readonly PeerProcessLog[]): number {
  return company.reduce((least, { events }) => Math.min(least, events[0]!.atMs), Number.POSITIVE_INFINITY);
}

function endMs(company: readonly PeerProcessLog[]): number {
  return company.reduce((most, { events }) => Math.max(most, events.at(-1)!.atMs), Number.NEGATIVE_INFINITY);
}
