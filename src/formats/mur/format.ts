import type { TensorSlot } from '../../models/layout.ts';
import { MurmurError } from '../../support/errors.ts';

/** "mur" */
export const MAGIC: Uint8Array = Uint8Array.of(0x6d, 0x75, 0x72);
/** Of a file that says no more than what was learned, and of one that also says how it is used. */
export const VERSION = 2;
export const VERSION_WITH_USAGE = 3;
/** Of the shared sum: two lanes of 32 bits. */
export const FINGERPRINT_BYTES = 8;
/** The manifest's names have 64 characters at the most, of up to three bytes each. */
export const MAX_NAME_BYTES = 192;
/** CRC-32 of all before it, big-endian: finds every burst of up to 32 bits, and of the rest all but one in 2^32. */
export const CHECKSUM_BYTES = 4;
/** Stands in the place of a coder's number before a tensor in float32. No coder has it. */
export const PLAIN = 0xff;
/** The same before one in fixed point of 16 bits. */
export const SIXTEEN_BITS = 0xfe;
/** What a coder may need beside the codes: tables and states. */
const MAX_CODER_HEAD_BYTES = 1024;

/** The most bytes that a tensor's codes may take: no coder is chosen that takes more than float32 does, but for its head. */
export function maxPayloadBytes({ size }: Pick<TensorSlot, 'size'>): number {
  return MAX_CODER_HEAD_BYTES + 4 * size;
}

/** What is wrong with the bytes, before the file that they come from is named. */
export function invalidContainer(field: string, problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'container', field, problem });
}
