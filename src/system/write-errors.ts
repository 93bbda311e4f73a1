import { constants } from 'node:os';

export interface WriteErrorExplanation {
  /** The system's error code, with its meaning if the write has hit a limit. */
  readonly cause: string;
  readonly hint: string;
}

/**
 * Explains the system error of a failed write to a file in `folder`.
 *
 * @param elsewhere How to make the program write to another place, as an imperative phrase.
 */
export function explainWriteError(error: unknown, folder: string, elsewhere: string): WriteErrorExplanation {
  const { code, errno } = error as NodeJS.ErrnoException;
  // Node.js has no name for this error.
  if (errno === -constants.errno.EDQUOT) {
    const hint = `delete files that count toward the quota of ${folder}, or ${elsewhere}`;
    return { cause: 'EDQUOT: the disk quota is used up', hint };
  }
  if (code === 'ENOSPC') {
    return { cause: 'ENOSPC: the disk is full', hint: `free up disk space in ${folder}, or ${elsewhere}` };
  }
  if (code === 'EFBIG') {
    const hint = 'raise the limit with ulimit -f, or, if none is set, use a file system that allows larger files';
    return { cause: 'EFBIG: the file size limit is reached', hint };
  }
  return { cause: `${code}`, hint: `make sure ${folder} is writable, or ${elsewhere}` };
}
