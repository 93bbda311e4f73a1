import { MurmurError } from '../support/errors.ts';

/** Creates the error that an entropy decoder throws for malformed input. */
export function invalidCode(problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'code', field: 'payload', problem });
}
