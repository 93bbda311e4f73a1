import type { ConnectionProtector } from '@libp2p/interface';
import { preSharedKey } from '@libp2p/pnet';
import { formatSharedKey } from './shared-key.ts';

/**
 * All ciphers of a process share 640 KiB of WebAssembly memory. Once that has grown, they keep growing it for each other
 * until the process fails. Slices of this size leave room for the two ciphers of 4,900 connections.
 */
const SLICE_BYTES = 2 ** 14;

/** An instance of the `xsalsa20` package. */
interface Cipher {
  update(input: Uint8Array, output?: Uint8Array): Uint8Array;
  finalize(): void;
}

/** The private members of a connection that `@libp2p/pnet` has protected. */
interface Ciphers {
  inboundXor: Cipher;
  outboundXor: Cipher;
}

/** Returns libp2p's protector for a pre-shared key, patched so that its ciphers use a fixed amount of memory. */
export function keyProtector(key: Uint8Array): ConnectionProtector {
  const protector = preSharedKey({ psk: Buffer.from(formatSharedKey(key)) })();
  return {
    async protect(raw, options) {
      const connection = await protector.protect(raw, options);
      const ciphers = connection as unknown as Ciphers;
      for (const name of ['inboundXor', 'outboundXor'] as const) {
        const cipher = new SlicedCipher(ciphers[name]);
        ciphers[name] = cipher;
        if (raw.status === 'open') raw.addEventListener('close', () => cipher.finalize(), { once: true });
        else cipher.finalize();
      }
      return connection;
    },
  };
}

class SlicedCipher implements Cipher {
  /** Null once the connection has closed. */
  #cipher: Cipher | null;

  constructor(cipher: Cipher) {
    this.#cipher = cipher;
  }

  /** Returns nothing after `finalize`, because a closed connection carries no more data. */
  update(input: Uint8Array): Uint8Array {
    if (this.#cipher === null) return new Uint8Array(0);
    const output = new Uint8Array(input.length);
    for (let at = 0; at < input.length; at += SLICE_BYTES) {
      this.#cipher.update(input.subarray(at, at + SLICE_BYTES), output.subarray(at, at + SLICE_BYTES));
    }
    return output;
  }

  finalize(): void {
    this.#cipher?.finalize();
    this.#cipher = null;
  }
}
