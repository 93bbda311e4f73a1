import { generateKeyPair, privateKeyFromProtobuf, privateKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';

/** The private key from which a peer's name is derived, in the protobuf format that other libp2p tools read. */
export const identityKey = {
  /** Generates and serializes a new Ed25519 key. */
  draw: async (): Promise<Uint8Array> => privateKeyToProtobuf(await generateKeyPair('Ed25519')),
  /** Parses a serialized key. Throws if the bytes are not a valid key. */
  read: (bytes: Uint8Array): PrivateKey => privateKeyFromProtobuf(bytes),
};
