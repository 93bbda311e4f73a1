import type { PrivateKey, PublicKey } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Signer } from '../../network.ts';

/** Signs with the key that gives a peer its name. Names of such peers hold their public keys. */
export class KeySigner implements Signer {
  readonly #key: PrivateKey;
  /** Of the peer whose bytes came last: they come in rows. */
  #latest: readonly [PeerName, PublicKey | undefined] | null = null;

  constructor(key: PrivateKey) {
    this.#key = key;
  }

  sign(bytes: Uint8Array): Uint8Array {
    return atOnce(this.#key.sign(bytes));
  }

  verify(peer: PeerName, bytes: Uint8Array, signature: Uint8Array): boolean {
    if (this.#latest?.[0] !== peer) this.#latest = [peer, peerIdFromString(peer).publicKey];
    const [, key] = this.#latest;
    return key !== undefined && atOnce(key.verify(bytes, signature));
  }
}

/** Ed25519 keys, which all peers have, answer at once; only browsers take their time. */
function atOnce<T>(answer: T | Promise<T>): T {
  if (answer instanceof Promise) throw new TypeError('this key does not answer at once');
  return answer;
}
