/** The errors of reading a `.mur` file, each with the hint that fits its cause. */

import { MurmurError } from '../../support/errors.ts';
import { problemOf } from './format.ts';

export const UPGRADE_HINT = 'upgrade Murmuration to the release that saved the file, or to a later one';
const DAMAGE_HINT = 'copy the file again, or save the model again';

export function unusableFile(file: string, field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'FILE_INVALID', file, field, problem, hint });
}

/**
 * Converts a decoder's MESSAGE_INVALID or a topology's CONFIG_INVALID to FILE_INVALID.
 *
 * @param isIntact Whether the checksum is correct. Another copy would then be the same, and the likely cause is
 *   a layer, a coder or a field that a later release has added.
 */
export function invalidFile(file: string, error: MurmurError, isIntact: boolean): MurmurError {
  if (error.code === 'FILE_INVALID') return error;
  const field = 'field' in error.failure ? error.failure.field : 'content';
  return unusableFile(file, field, problemOf(error), isIntact ? UPGRADE_HINT : DAMAGE_HINT);
}

/** Converts a system error to FILE_INVALID, and returns any other error as it is. */
export function unreadableFile(file: string, error: unknown): unknown {
  const { code } = error as NodeJS.ErrnoException;
  if (error instanceof MurmurError || code === undefined) return error;
  return unusableFile(file, 'file', `cannot be read (${code})`, 'pass the path of a readable .mur file');
}
