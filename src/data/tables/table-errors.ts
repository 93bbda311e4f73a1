import { MurmurError } from '../../support/errors.ts';

/** A table that cannot be read as it is. `place` is a line, or a column. */
export function unreadable(file: string, place: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: place, problem, hint });
}
