import { createHash } from 'node:crypto';
import type { PeerName } from '../../../src/sum/origin.ts';
import type { Signer } from '../../network.ts';

/** Fast fake signatures for simulations. They have the right length, but are not secure against forgery. */
export class SimulatedSigner implements Signer {
  readonly #self: PeerName;

  constructor(self: PeerName) {
    this.#self = self;
  }

  sign(bytes: Uint8Array): Uint8Array {
    return signatureOf(this.#self, bytes);
  }

  verify(peer: PeerName, bytes: Uint8Array, signature: Uint8Array): boolean {
    return Buffer.compare(signatureOf(peer, bytes), signature) === 0;
  }
}

function signatureOf(peer: PeerName, bytes: Uint8Array): Uint8Array {
  return createHash('sha512').update(peer).update(bytes).digest();
}
