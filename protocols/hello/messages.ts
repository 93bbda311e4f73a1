import { createHash } from 'node:crypto';
import * as z from 'zod';
import { type ManifestSection, manifestSections } from '../../src/run-identity.ts';
import { packTuple } from '../flat-tuple.ts';
import { decodeTuple } from '../tuples.ts';
import { HELLO_DIGEST_BYTES, HELLO_MAX_BYTES, PROTOCOLS_VERSION } from './constants.ts';

const digestField = z
  .instanceof(Uint8Array)
  .refine((digest) => digest.length === HELLO_DIGEST_BYTES, 'has the wrong length');
const schema = z.array(z.tuple([z.string().max(32), digestField])).max(64);

/** Encodes the handshake response: `[section, truncated SHA-256]` for every section of the manifest. */
export function encodeHello(digests: Readonly<Record<ManifestSection, string>>): Uint8Array {
  return packTuple(manifestSections.map((section) => [section, Buffer.from(comparedDigest(section, digests), 'hex')]));
}

/** Returns the manifest sections in which a handshake response differs from `own`, or that only one side has. */
export function differingSections(bytes: Uint8Array, own: Readonly<Record<ManifestSection, string>>): string[] {
  const theirs = new Map(
    decodeTuple('hello', bytes, schema, HELLO_MAX_BYTES).map(([name, digest]) => [
      name,
      Buffer.from(digest).toString('hex'),
    ]),
  );
  // Use a Map, because a remote section name such as `constructor` would be found on any plain object.
  const ours = new Map<string, string>(manifestSections.map((section) => [section, comparedDigest(section, own)]));
  return [...new Set([...ours.keys(), ...theirs.keys()])].filter((name) => theirs.get(name) !== ours.get(name));
}

/** Returns a section's truncated digest in hexadecimal. The `murmuration` digest also covers the protocol version. */
function comparedDigest(section: ManifestSection, digests: Readonly<Record<ManifestSection, string>>): string {
  const versioned = `${digests.murmuration.slice(0, 2 * HELLO_DIGEST_BYTES)} ${PROTOCOLS_VERSION}`;
  const digest = section === 'murmuration' ? createHash('sha256').update(versioned).digest('hex') : digests[section];
  return digest.slice(0, 2 * HELLO_DIGEST_BYTES);
}
