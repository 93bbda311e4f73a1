import { tmpdir } from 'node:os';

/** The path of a Unix socket has at most 103 bytes. */
const MAX_FOLDER_BYTES = 80;

/** Returns a temporary folder whose path leaves room for a subfolder with sockets. */
export function socketFolder(): string {
  return process.platform === 'win32' || Buffer.byteLength(tmpdir()) <= MAX_FOLDER_BYTES ? tmpdir() : '/tmp';
}
