import { type PeerState, peerStates, type Status } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { FailureDetector } from './failure-detector.ts';

/** This peer's record of another peer in the run. */
export interface Member {
  readonly name: PeerName;
  /** The peer's position on the ring. */
  readonly place: number;
  /** The latest status message, or null if none has arrived since the handshake. */
  status: Status | null;
  /** The last status message from each of the peer's earlier origins. */
  past: readonly Status[];
  /** The highest sample count that the peer has reported in a status message or frame. */
  samples: number;
  readonly failureDetector: FailureDetector;
  /** True if the peer has ever completed the handshake, false if it is known only from status messages. */
  met: boolean;
  /** True unless the peer has left or is suspected to have failed. */
  live: boolean;
}

export type MemberChange = 'joined' | 'silent' | 'back' | 'left';

/**
 * States in which a peer counts as contributing to the shared sum. `finishing` is included, or else the last peers to
 * stop would scale their steps as if they were training alone.
 *
 * Other peers' rounds may wait for a peer in these states. `ready` is included because such a peer starts a moment
 * after the first one, and updates would otherwise saturate slow links before all peers are training.
 */
const CONTRIBUTING: readonly PeerState[] = ['ready', 'training', 'finishing'];

/** Returns whether a live peer with this status contributes to the shared sum. */
export function contributes(status: Status | null): boolean {
  return status !== null && CONTRIBUTING.includes(status.state);
}

/** Orders members by what they can upload, highest first. Those that have not measured it come last. */
export function byCapacity(a: Member, b: Member): number {
  return (b.status?.capacity ?? 0) - (a.status?.capacity ?? 0);
}

/** Number of earlier origins per peer whose last status is kept. Few peers restart more often than this. */
const MAX_PAST_STATUSES = 8;

/**
 * Returns whether a status message is current, given the peer's `latest` and `past` ones. Gossip can reorder messages
 * and anyone can replay them. A message from an origin in `past` therefore counts only if it shows new progress, which
 * means that this origin is the peer's current one after all.
 */
export function isCurrentStatus(status: Status, latest: Status, past: readonly Status[]): boolean {
  if (status.origin === latest.origin) return !isOlder(status, latest);
  const last = past.find(({ origin }) => origin === status.origin);
  return last === undefined || (!isOlder(status, last) && isOlder(last, status));
}

/** Returns `past` with `latest` added at the front. Call when a peer switches to a new origin. */
export function pastWith(latest: Status, past: readonly Status[]): readonly Status[] {
  const others = past.filter(({ origin }) => origin !== latest.origin);
  return [{ ...latest, vector: null }, ...others].slice(0, MAX_PAST_STATUSES);
}

/** Compares two status messages from the same origin. A peer's state and counters only move forward. */
function isOlder(status: Status, known: Status): boolean {
  if (known.state === 'left') return true;
  const order = (state: Status['state']) => peerStates.indexOf(state);
  if (order(status.state) !== order(known.state)) return order(status.state) < order(known.state);
  if (status.samples < known.samples) return true;
  return known.applied !== null && (status.applied?.updates ?? 0) < known.applied.updates;
}
