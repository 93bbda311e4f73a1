import { interned, type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';

/** Size of the hash ring. Each peer name maps to a 32-bit position on it. */
export const RING_SIZE = 2 ** 32;

/** The ring positions in [`from`, `to`), wrapping around. Covers the whole ring if `from` equals `to`. */
export interface Arc {
  readonly from: number;
  readonly to: number;
}

/** The peers whose updates a feed carries: either a list, or an arc of the ring excluding the peers in `but`. */
export type Scope = readonly PeerName[] | { readonly arc: Arc; readonly but: readonly PeerName[] };

/** Returns a name's position on the ring: FNV-1a, then the MurmurHash3 finalizer to spread out similar names. */
export function ringPosition(name: PeerName): number {
  let hash = 0x811c9dc5;
  for (let i = 0; i < name.length; i++) hash = Math.imul(hash ^ name.charCodeAt(i), 0x01000193);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** Returns the clockwise distance between two ring positions. */
export function ringDistance(from: number, to: number): number {
  return (to - from) >>> 0;
}

export function isOnArc({ from, to }: Arc, place: number): boolean {
  return from === to || ringDistance(from, place) < ringDistance(from, to);
}

/** Tests whether a peer is in a scope. Pass the peer's ring position, if known, to avoid recomputing it. */
export type ScopeTest = (peer: PeerName, place?: number) => boolean;

/**
 * Returns the membership test for a scope. An arc never includes `receiver`, which already has its own updates. To
 * recover updates from before a restart, the receiver lists its own name explicitly.
 */
export function scopeTest(scope: Scope, receiver: PeerName): ScopeTest {
  if (!('arc' in scope)) {
    const named = new Set(scope);
    return (peer) => named.has(peer);
  }
  const out = new Set([...scope.but, receiver]);
  return (peer, place = ringPosition(peer)) => isOnArc(scope.arc, place) && !out.has(peer);
}

/** Returns whether any peer, known or not, could be in both of a receiver's scopes. */
export function scopesOverlap(one: Scope, other: Scope, receiver: PeerName): boolean {
  if (!('arc' in one)) return someOf(one, scopeTest(other, receiver));
  if (!('arc' in other)) return someOf(other, scopeTest(one, receiver));
  return isOnArc(one.arc, other.arc.from) || isOnArc(other.arc, one.arc.from);
}

function someOf(names: readonly PeerName[], test: ScopeTest): boolean {
  return names.some((name) => test(name));
}

export function sameScope(one: Scope, other: Scope): boolean {
  if ('arc' in one !== 'arc' in other) return false;
  const names = 'arc' in one ? one.but : one;
  const others = 'arc' in other ? other.but : other;
  if ('arc' in one && 'arc' in other && (one.arc.from !== other.arc.from || one.arc.to !== other.arc.to)) return false;
  return names.length === others.length && names.every((name, index) => name === others[index]);
}

export interface Author {
  readonly peer: PeerName;
  /** The peer's position on the ring. */
  readonly place: number;
}

/**
 * Size of the `authorOf` cache: enough for the largest run with restarts. Anyone can invent origins, so the cache is
 * cleared when full.
 */
export const MAX_CACHED_AUTHORS = 2 ** 14;
const authorCache = new Map<OriginKey, Author>();

/** Returns the peer that publishes under an origin. This runs for every update, so it is cached per process. */
export function authorOf(origin: OriginKey): Author {
  const known = authorCache.get(origin);
  if (known !== undefined) return known;
  const peer = interned(peerOf(origin));
  const publisher = { peer, place: ringPosition(peer) };
  if (authorCache.size === MAX_CACHED_AUTHORS) authorCache.clear();
  authorCache.set(origin, publisher);
  return publisher;
}
