import { deflateRawSync, inflateRawSync } from 'node:zlib';
import * as z from 'zod';
import { type Preparation, preparationSchema } from '../../data/preparation.ts';
import type { TaskName } from '../../tasks/task.ts';
import { invalidContainer } from './format.ts';

/** What it takes to ask a network about new data, without the run that it comes from. */
export interface Usage {
  readonly task: TaskName;
  readonly preparation: Preparation;
}

/** Twice the largest `tokenizer.json` that is taken: each of its quotes is written as two characters. */
export const MAX_USAGE_BYTES = 2 ** 26;
/**
 * Characters outside texts cost a hundred times their own memory once each is a value, and Deflate makes a thousand of one byte. So many
 * are taken anyhow, and beyond them no more for each byte than tables of alike columns have.
 */
const FREE_STRUCTURE = 2 ** 19;
const STRUCTURE_PER_BYTE = 64;

const [QUOTE, BACKSLASH] = [0x22, 0x5c];

const schema = z.strictObject({
  task: z.enum(['classification', 'labels', 'next-token', 'regression']),
  preparation: preparationSchema,
});

/** JSON, deflated. */
export function packUsage({ task, preparation }: Usage): Uint8Array {
  const json = Buffer.from(JSON.stringify({ task, preparation }));
  if (json.length > MAX_USAGE_BYTES) throw new RangeError(`names and tokens take ${json.length} bytes`);
  return deflateRawSync(json);
}

/** Reads what `packUsage` wrote. Throws MESSAGE_INVALID. */
export function unpackUsage(bytes: Uint8Array): Usage {
  const json = inflated(bytes);
  if (structureOf(json) > FREE_STRUCTURE + STRUCTURE_PER_BYTE * bytes.length) {
    throw invalidContainer('usage', 'has more values than a data set does');
  }
  const parsed = schema.safeParse(parsedJson(json));
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  throw invalidContainer('usage', `${issue!.path.join('.') || 'the whole'}: ${issue!.message}`);
}

function inflated(bytes: Uint8Array): Uint8Array {
  try {
    return inflateRawSync(bytes, { maxOutputLength: MAX_USAGE_BYTES });
  } catch (error) {
    throw invalidContainer('usage', `cannot be unpacked (${(error as Error).message})`);
  }
}

function parsedJson(json: Uint8Array): unknown {
  try {
    return JSON.parse(Buffer.from(json.buffer, json.byteOffset, json.length).toString());
  } catch {
    throw invalidContainer('usage', 'is no JSON');
  }
}

/** Characters outside texts. */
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
