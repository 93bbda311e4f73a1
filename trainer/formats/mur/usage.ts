import { deflateRawSync, inflateRawSync } from 'node:zlib';
import * as z from 'zod';
import { invalidContainer } from '../../../src/formats/mur/format.ts';
import { type Preparation, preparationSchema } from '../../data/preparation.ts';
import type { TaskName } from '../../tasks/task.ts';

/** The task and preprocessing that a saved model needs for inference. */
export interface Usage {
  readonly task: TaskName;
  readonly preparation: Preparation;
}

/** The size limit of the usage section. It is twice that of a `tokenizer.json`, because escaping doubles each quote. */
export const MAX_USAGE_BYTES = 2 ** 26;
/**
 * Limits on JSON characters outside strings, to guard against decompression bombs. Parsing can expand such characters
 * 100 times in memory, and Deflate another 1,000 times. The limit is a fixed allowance plus an amount per compressed
 * byte that is enough for a table with many similar columns.
 */
const FREE_STRUCTURE = 2 ** 19;
const STRUCTURE_PER_BYTE = 64;

const QUOTE = 0x22;
const BACKSLASH = 0x5c;

/** The value that `.mur` files and exported metadata store for the input kind `images`. */
const STORED_IMAGES = 'pictures';

/** Parses a stored usage. */
export const usageSchema = z.strictObject({
  task: z.enum(['classification', 'labels', 'next-token', 'regression']),
  preparation: z.preprocess((stored) => renameInputKind(stored, STORED_IMAGES, 'images'), preparationSchema),
});

/** Returns the preprocessing parameters as files store them. */
export function storedPreparation(preparation: Preparation): unknown {
  return renameInputKind(preparation, 'images', STORED_IMAGES);
}

function renameInputKind(preparation: unknown, from: string, to: string): unknown {
  const fields = preparation as { readonly input?: { readonly kind?: unknown } } | null | undefined;
  return fields?.input?.kind === from ? { ...fields, input: { ...fields.input, kind: to } } : preparation;
}

/** Serializes the usage section as deflated JSON. */
export function packUsage({ task, preparation }: Usage): Uint8Array {
  const json = Buffer.from(JSON.stringify({ task, preparation: storedPreparation(preparation) }));
  if (json.length > MAX_USAGE_BYTES) {
    throw new RangeError(`the names and tokens take ${json.length} bytes, but the limit is ${MAX_USAGE_BYTES}`);
  }
  return deflateRawSync(json);
}

/** Parses the output of `packUsage`. Throws MESSAGE_INVALID. */
export function unpackUsage(bytes: Uint8Array): Usage {
  const json = inflated(bytes);
  if (structureOf(json) > FREE_STRUCTURE + STRUCTURE_PER_BYTE * bytes.length) {
    throw invalidContainer('usage', 'contains too many JSON values');
  }
  const parsed = usageSchema.safeParse(parsedJson(json));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw invalidContainer('usage', `${issue!.path.join('.') || 'top level'}: ${issue!.message}`);
}

function inflated(bytes: Uint8Array): Uint8Array {
  try {
    return inflateRawSync(bytes, { maxOutputLength: MAX_USAGE_BYTES });
  } catch (error) {
    throw invalidContainer('usage', `cannot be decompressed (${(error as Error).message})`);
  }
}

function parsedJson(json: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(json.buffer, json.byteOffset, json.length).toString());
  } catch {
    throw invalidContainer('usage', 'is not valid JSON');
  }
}

/** Counts the JSON characters that are outside strings. */
function structureOf(json: Uint8Array): number {
  let count = 0;
  let isText = false;
  for (let at = 0; at < json.length; at++) {
    const byte = json[at];
    if (byte === QUOTE) isText = !isText;
    else if (!isText) count++;
    else if (byte === BACKSLASH) at++;
  }
  return count;
}
