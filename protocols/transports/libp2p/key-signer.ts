import type { PrivateKey, PublicKey } from '@libp2p/interface';
import { peerIdFromString } from '@libp2p/peer-id';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Signer } from '../../network.ts';

/** Signs with the peer's identity key. Verification needs only a peer's name, which embeds its public key. */
export class KeySigner implements Signer {
  readonly #key: PrivateKey;
  /** The most recently used public key, cached because updates from one peer arrive in runs. */
  #latest: readonly [PeerName, PublicKey | undefined] | null = null;

  constructor(key: PrivateKey) {
    this.#key = key;
  }

  sign(bytes: Uint8Array): Uint8Array {
    return expectSync(this.#key.sign(bytes));
  }

  verify(peer: PeerName, bytes: Uint8Array, signature: Uint8Array): boolean {
    if (this.#latest?.[0] !== peer) this.#latest = [peer, peerIdFromString(peer).publicKey];
    const [, key] = this.#latest;
    return key !== undefined && expectSync(key.verify(bytes, signature));
  }
}

/** Unwraps the result of a key operation. Ed25519 operations are synchronous in Node, though not in browsers. */
function expectSync<T>(answer: T | Promise<T>): T {
  if (answer instanceof Promise) throw new TypeError('expected a key type that signs and verifies synchronously');
  return answer;
}
