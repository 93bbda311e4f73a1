import { MurmurError } from '../support/errors.ts';

/** What decoding throws on bits that no encoder writes. */
export function invalidCode(problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'code', field: 'payload', problem });
}
