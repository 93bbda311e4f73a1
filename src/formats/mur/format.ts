import type { TensorSlot } from '../../config/variable-layout.ts';
import { invalidMessage, type MurmurError } from '../../support/errors.ts';

/** The file signature: "mur" in ASCII. */
export const MAGIC: Uint8Array = Uint8Array.of(0x6d, 0x75, 0x72);
/** Version 2 stores the model only. Version 3 adds the usage section (task and preprocessing). */
export const VERSION = 2;
export const VERSION_WITH_USAGE = 3;
/** Version 4 stores the named tensors of a user's own model, and no topology. */
export const VERSION_WITH_NAMES = 4;
/** The fingerprint of the shared sum is two 32-bit words. */
export const FINGERPRINT_BYTES = 8;
/** A model name has at most 64 characters of up to three bytes each. */
export const MAX_NAME_BYTES = 192;
/**
 * The file ends in a big-endian CRC-32. It detects every burst error of up to 32 bits, and misses other errors with
 * probability 2^-32.
 */
export const CHECKSUM_BYTES = 4;
/** Reserved coder ID that marks a float32 tensor. */
export const FLOAT32_ID = 0xff;
/** Reserved coder ID that marks a 16-bit fixed-point tensor. */
export const FIXED16_ID = 0xfe;
/** Allowance for a coder's tables and state. */
const MAX_CODER_HEAD_BYTES = 1024;

/** Returns the size limit for a tensor's coded data: its float32 size plus the allowance for coder tables. */
export function maxPayloadBytes({ size }: Pick<TensorSlot, 'size'>): number {
  return MAX_CODER_HEAD_BYTES + 4 * size;
}

/** Creates an error for malformed contents. `readContainer` converts it to FILE_INVALID and adds the file name. */
export function invalidContainer(field: string, problem: string): MurmurError {
  return invalidMessage('container', field, problem);
}

export function truncated(length: number): MurmurError {
  return invalidContainer('length', `is truncated after ${length} bytes`);
}

/** Reads a LEB128 length. Throws MESSAGE_INVALID if it exceeds `largest`. */
export async function readLength(
  source: { byte(): number | Promise<number> },
  field: string,
  largest: number,
): Promise<number> {
  let value = 0;
  for (let scale = 1; scale <= largest; scale *= 128) {
    const byte = await source.byte();
    value += (byte & 0x7f) * scale;
    if (value > largest) break;
    if (byte < 0x80) return value;
  }
  throw invalidContainer(field, `exceeds the limit of ${largest} bytes`);
}

export function problemOf({ failure, message }: MurmurError): string {
  return 'problem' in failure ? failure.problem : message;
}
