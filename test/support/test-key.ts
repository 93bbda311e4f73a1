import { keyProtector } from '../../protocols/transports/libp2p/key-protector.ts';
import { KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';

/** The key of the networks that tests create. */
export const sharedKey = new Uint8Array(KEY_BYTES).fill(7);

/** The option that admits a bare libp2p node to those networks. */
export const connectionProtector = () => keyProtector(sharedKey);
