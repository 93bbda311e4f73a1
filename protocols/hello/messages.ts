import { hash } from 'node:crypto';
import * as z from 'zod';
import { type ManifestSection, manifestSections } from '../../src/config/run-identity.ts';
import { VERSION } from '../../src/version.ts';
import { packTuple } from '../flat-tuple.ts';
import { decodeTuple, hexField } from '../tuples.ts';
import { HELLO_DIGEST_BYTES, HELLO_MAX_BYTES, PROTOCOLS_VERSION } from './constants.ts';

const schema = z.array(z.tuple([z.string().max(32), hexField(HELLO_DIGEST_BYTES)])).max(64);

/** The version travels as the name of a section, because 0.1.0 accepts no other field, and prints unknown sections. */
const VERSION_SECTION = /^\d[\w.+-]* \(protocol (\d+)\)$/;
const JOB_SECTION = 'job';
export const OWN_VERSION = `${VERSION} (protocol ${PROTOCOLS_VERSION})`;

export interface Greeting {
  /** The release and its protocol, for messages. */
  readonly version: string;
  readonly isCompatible: boolean;
  /** The truncated digest of each section of the manifest, in hexadecimal. */
  readonly sections: ReadonlyMap<string, string>;
  /** The digest of the cluster job that has started the peer, if any. */
  readonly job: string | null;
}

/**
 * Encodes the handshake response: the version, and `[section, truncated SHA-256]` for every section of the manifest.
 *
 * @param job See `jobDigest`.
 */
export function encodeHello(digests: Readonly<Record<ManifestSection, string>>, job: string | null = null): Uint8Array {
  const all = truncated(digests);
  if (job !== null) all.set(JOB_SECTION, job);
  const sections = [...all].map(([section, digest]) => [section, Buffer.from(digest, 'hex')]);
  return packTuple([[OWN_VERSION, new Uint8Array(HELLO_DIGEST_BYTES)], ...sections]);
}

/** Throws MESSAGE_INVALID. */
export function decodeHello(bytes: Uint8Array): Greeting {
  const sections = new Map(decodeTuple('hello', bytes, schema, HELLO_MAX_BYTES));
  const [first = ''] = sections.keys();
  const [version = '0.1.0', protocol] = VERSION_SECTION.exec(first) ?? [];
  const job = sections.get(JOB_SECTION) ?? null;
  for (const name of [version, JOB_SECTION]) sections.delete(name);
  return { version, isCompatible: Number(protocol) === PROTOCOLS_VERSION, sections, job };
}

/** Returns the manifest sections in which a greeting differs from `own`, or that only one side has. */
export function differingSections({ sections }: Greeting, own: Readonly<Record<ManifestSection, string>>): string[] {
  const ours = truncated(own);
  return [...new Set([...ours.keys(), ...sections.keys()])].filter((name) => sections.get(name) !== ours.get(name));
}

export function jobDigest(job: string): string {
  return hash('sha256', job).slice(0, 2 * HELLO_DIGEST_BYTES);
}

function truncated(digests: Readonly<Record<ManifestSection, string>>): Map<string, string> {
  return new Map(manifestSections.map((section) => [section, digests[section].slice(0, 2 * HELLO_DIGEST_BYTES)]));
}
