import { MurmurError } from '../../support/errors.ts';

/** Returns a DATA_CORRUPT error for a table. `place` is the location in the file, such as a line or a column. */
export function unreadable(file: string, place: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: place, problem, hint });
}
