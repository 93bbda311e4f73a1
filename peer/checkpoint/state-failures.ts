import { isFailure, MurmurError } from '../../src/support/errors.ts';

/** What a peer keeps between its processes is of no use. */
export function unusable(path: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'STATE_UNUSABLE', path, problem, hint });
}

/** What `action` gives. Failures of the disk speak of data sets, and become STATE_UNUSABLE here. */
export async function usable<T>(path: string, action: Promise<T>): Promise<T> {
  try {
    return await action;
  } catch (error) {
    if (!isFailure(error)) throw error;
    const { failure } = error;
    const problem = failure.code === 'DATA_CORRUPT' ? failure.problem : 'cannot be read or written';
    throw unusable(path, problem, failure.code === 'DATA_MISSING' ? failure.hint : 'name another --state folder');
  }
}
