import { createHash } from 'node:crypto';
import * as z from 'zod';
import { packTuple } from '../../protocols/flat-tuple.ts';
import { KEY_BYTES } from '../../protocols/transports/libp2p/shared-key.ts';
import { decodeTuple, hexField, listField } from '../../protocols/tuples.ts';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import type { Clock } from '../../src/system/clock.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { systemClock } from '../../src/system/system-clock.ts';

/** Everything that a peer needs in order to find a run and be admitted to it. It is as secret as the key. */
export interface Invitation {
  readonly key: Uint8Array;
  /** The digest of the run's manifest, or null for a run of a user's own loop. */
  readonly digest: string | null;
  /** The planned number of peers, or null if it is learned from the swarm. */
  readonly peers: number | null;
  readonly join: readonly string[];
  readonly relays: readonly string[];
  /** When it stops being accepted, in seconds since 1970. The default is the latest possible time, in 2106. */
  readonly expiresAt?: number | undefined;
}

export const INVITATION_VARIABLE = 'MURMUR_INVITE';
export const MAX_INVITED_ADDRESSES = 16;

const ANY_VERSION = /murmur\d+-[\w-]{40,}/g;
const CHECKSUM_BYTES = 4;
const MAX_BYTES = 2 ** 16;
/** An expiry is a 32-bit Unix time, so it is always a valid date. */
const MAX_EXPIRY_SECONDS = 2 ** 32 - 1;

const addresses = listField(z.string().max(512), MAX_INVITED_ADDRESSES);
const fields = [
  hexField(KEY_BYTES),
  hexField(32).nullable(),
  z.int().min(1).max(MAX_PEERS).nullable(),
  addresses,
  addresses,
] as const;
const expiry = z.int().min(0).max(MAX_EXPIRY_SECONDS);
/** The tuple of each format version. */
const schemas = new Map<string, z.ZodType<Fields>>([
  ['1', z.tuple(fields)],
  ['2', z.tuple([...fields, expiry])],
]);
type Fields = [
  key: string,
  digest: string | null,
  peers: number | null,
  join: readonly string[],
  relays: readonly string[],
  expiresAt?: number,
];

/** Returns `murmur2-`, followed by the base64url of a msgpack tuple and of the start of its SHA-256. */
export function formatInvitation({
  key,
  digest,
  peers,
  join,
  relays,
  expiresAt = MAX_EXPIRY_SECONDS,
}: Invitation): string {
  const body = packTuple([key, digest && Buffer.from(digest, 'hex'), peers, join, relays, expiresAt]);
  return `murmur2-${Buffer.concat([body, checksumOf(body)]).toString('base64url')}`;
}

/**
 * Reads an invitation that is given as the string itself or as the path of a file that contains it. Errors never quote
 * either. Throws CONFIG_INVALID, also if it has expired.
 */
export async function readInvitation(
  given: string,
  field: string,
  clock: Pick<Clock, 'nowMs'> = systemClock,
): Promise<Invitation> {
  const bytes = await nodeDisk.read(given, MAX_BYTES).catch(() => null);
  const text = bytes === null ? given : (decodeText(bytes) ?? '');
  const fail = (problem: string, hint = 'copy the whole last line that murmur invite printed') =>
    configError(field, problem, hint);
  const [found] = [...text.matchAll(/murmur(\d+)-([\w\s>-]*)/g)].slice(-1);
  if (found === undefined) {
    throw fail(bytes === null ? 'is neither an invitation nor a readable file' : 'the file contains no invitation');
  }
  const schema = schemas.get(found[1]!);
  if (schema === undefined) throw fail('comes from a newer version of murmur', 'upgrade this installation');
  const body = bodyIn(found[2]!);
  if (body === null) throw fail('is incomplete or mistyped');
  const invitation = tryOrNull(() => decodeInvitation(body, schema));
  if (invitation === null) throw fail('is not a valid invitation');
  const expiresAtMs = 1000 * (invitation.expiresAt ?? Number.POSITIVE_INFINITY);
  if (clock.nowMs() < expiresAtMs) return invitation;
  throw fail(`expired at ${new Date(expiresAtMs).toISOString().replace('.000', '')}`, 'ask for a new invitation');
}

function decodeInvitation(body: Uint8Array, schema: z.ZodType<Fields>): Invitation {
  const [key, digest, peers, join, relays, expiresAt] = decodeTuple('invitation', body, schema, MAX_BYTES);
  return { key: Buffer.from(key, 'hex'), digest, peers, join, relays, expiresAt };
}

/** Hides any invitation in a message, in case the user passed one where something else was expected. */
export function redactInvitations(message: string): string {
  return message.replaceAll(ANY_VERSION, '<invitation>');
}

/** Mail programs wrap and quote long lines, and other text may follow, so words are joined until the checksum holds. */
function bodyIn(text: string): Uint8Array | null {
  let encoded = '';
  for (const word of text.slice(0, MAX_BYTES).split(/[\s>]+/, 256)) {
    encoded += word;
    const bytes = Buffer.from(encoded, 'base64url');
    const body = bytes.subarray(0, -CHECKSUM_BYTES);
    if (checksumOf(body).equals(bytes.subarray(-CHECKSUM_BYTES))) return body;
  }
  return null;
}

function checksumOf(body: Uint8Array): Buffer {
  return createHash('sha256').update(body).digest().subarray(0, CHECKSUM_BYTES);
}
