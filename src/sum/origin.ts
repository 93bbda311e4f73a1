/** A peer's name: its libp2p peer id in text form. */
export type PeerName = string;

/**
 * The publisher of an update: a peer name and a random 64-bit incarnation. A peer draws a new incarnation in each
 * process, and whenever it discards updates that it has published (see `Identity`). A sequence number is therefore
 * never reused, even by a restored checkpoint or a cloned container.
 */
export interface Origin {
  readonly peer: PeerName;
  readonly incarnation: bigint;
}

/** An origin as a map key: `peer/incarnation`, with the incarnation as 16 hexadecimal digits. */
export type OriginKey = string & { readonly brand?: 'OriginKey' };

export function originKey(origin: Origin): OriginKey {
  return interned(`${origin.peer}/${origin.incarnation.toString(16).padStart(16, '0')}`);
}

/** Returns the peer name in an origin key without parsing the incarnation. */
export function peerOf(key: OriginKey): PeerName {
  return key.slice(0, key.lastIndexOf('/'));
}

/** Equivalent to `peerOf(key) === peer`, but allocates no string, because it is called for every update. */
export function isOf(key: OriginKey, peer: PeerName): boolean {
  return key.lastIndexOf('/') === peer.length && key.startsWith(peer);
}

/**
 * Returns the interned copy of a string. Names arrive with every message and are used as map keys, and interned strings
 * compare by pointer. This works because V8 interns property keys for as long as they are in use.
 */
export function interned(text: string): string {
  return Object.keys({ [text]: true })[0]!;
}
