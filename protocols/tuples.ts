import * as z from 'zod';
import { interned, type OriginKey } from '../src/sum/origin.ts';
import { MAX_TOTAL } from '../src/sum/version-vector.ts';
import { invalidMessage } from '../src/support/errors.ts';
import { unpackTuple } from './flat-tuple.ts';

/** Maximum length of a peer name. libp2p peer IDs have 52 characters for Ed25519 keys and 46 for RSA keys. */
export const MAX_NAME_CHARACTERS = 128;
/** Upper limit for sequence numbers, sums of sequence numbers, and sample counts. */
export const MAX_COUNT = MAX_TOTAL;

/**
 * Decodes and validates a control message. Malformed input always throws MESSAGE_INVALID, naming the bad field.
 *
 * @param maxTokens maximum number of values and lists. This bounds memory: an empty list takes 1 byte on the wire but
 * 32 bytes once decoded.
 */
export function decodeTuple<T>(
  message: string,
  bytes: Uint8Array,
  schema: z.ZodType<T>,
  maxBytes: number,
  maxTokens = maxBytes,
): T {
  if (bytes.length > maxBytes)
    throw invalidMessage(message, 'body', `${bytes.length} bytes exceeds the limit of ${maxBytes}`);
  const value = unpackTuple(bytes, maxTokens);
  if (value === null) throw invalidMessage(message, 'body', 'is not a valid msgpack tuple');
  const parsed = schema.safeParse(value);
  if (parsed.success) return parsed.data;
  const issue = parsed.error.issues[0]!;
  const field = issue.path.length > 0 ? `[${issue.path.join('][')}]` : 'body';
  throw invalidMessage(message, field, issue.message);
}

// Schemas for fields that several messages share.

export const peerNameField: z.ZodType<string> = z
  .string()
  .max(MAX_NAME_CHARACTERS)
  .regex(/^[A-Za-z0-9-]+$/)
  .transform(interned);
export const originField: z.ZodType<OriginKey> = z
  .string()
  .max(MAX_NAME_CHARACTERS + 17)
  .regex(/^[A-Za-z0-9-]+\/[0-9a-f]{16}$/)
  .transform(interned);
/** A byte string of fixed length, decoded to hexadecimal. */
export const hexField = (bytes: number): z.ZodType<string> =>
  z
    .instanceof(Uint8Array)
    .refine(({ length }) => length === bytes, `is not ${bytes} bytes long`)
    .transform((value) => Buffer.from(value).toString('hex'));
export const countField: z.ZodType<number> = z.number().int().min(0).max(MAX_COUNT);
/**
 * A potentially long list. Validation stops at the first invalid item, because collecting the errors of every item in a
 * hostile list overflows zod's stack.
 */
export const listField = <T>(item: z.ZodType<T>, maxItems: number): z.ZodType<T[]> =>
  z
    .array(z.unknown())
    .max(maxItems)
    .transform((items, context) => {
      const list: T[] = [];
      for (const value of items) {
        const parsed = item.safeParse(value);
        if (!parsed.success) {
          const { path, message } = parsed.error.issues[0]!;
          context.addIssue({ code: 'custom', path: [list.length, ...path], message });
          return z.NEVER;
        }
        list.push(parsed.data);
      }
      return list;
    });
/** A version vector, as a list of `[origin, sequence]` pairs. */
export const vectorField = (maxOrigins: number): z.ZodType<[OriginKey, number][]> =>
  listField(z.tuple([originField, countField]), maxOrigins);
