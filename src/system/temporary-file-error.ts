import { type MurmurError, stateError } from '../support/errors.ts';
import { explainWriteError } from './write-errors.ts';

/** Converts the system error of a temporary file in `folder` to STATE_UNUSABLE. */
export function temporaryFileError(folder: string, error: unknown): MurmurError {
  const { cause, hint } = explainWriteError(error, folder, 'set TMPDIR to a folder on another disk');
  return stateError(folder, `cannot hold temporary files (${cause})`, hint);
}
