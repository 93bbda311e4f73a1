import { MurmurError } from '../../../src/support/errors.ts';

const BLOCK_BYTES = 512;
/** The offsets of the header fields (POSIX.1-1988 "ustar"): the name, the size in octal, and the type flag. */
const NAME = [0, 100] as const;
const SIZE = [124, 136] as const;
const KIND = 156;
/** The type flag of a regular file is "0", or a zero byte in old archives. */
const PLAIN = new Set([0x30, 0]);

/**
 * Returns the regular files of a tar archive by path, as views into `archive`. Long names and other extensions are not
 * supported, and their entries are skipped.
 *
 * @param file the file name for error messages
 * @throws DATA_CORRUPT if a header or a member is truncated or malformed
 */
export function readTar(file: string, archive: Uint8Array): Map<string, Uint8Array> {
  const members = new Map<string, Uint8Array>();
  for (let at = 0; at < archive.length;) {
    const header = archive.subarray(at, at + BLOCK_BYTES);
    if (header.length < BLOCK_BYTES) {
      throw corrupt(file, `the header has ${header.length} bytes instead of ${BLOCK_BYTES}`);
    }
    // Two blocks of zeros end an archive.
    if (header[0] === 0) break;
    const digits = text(header, SIZE).trim();
    if (!/^[0-7]{1,11}$/.test(digits)) throw corrupt(file, `the size ${JSON.stringify(digits)} is not an octal number`);
    const size = Number.parseInt(digits, 8);
    at += BLOCK_BYTES;
    if (size > archive.length - at) {
      throw corrupt(file, `a member has ${size} bytes, but only ${archive.length - at} remain in the archive`);
    }
    if (PLAIN.has(header[KIND]!)) members.set(text(header, NAME), archive.subarray(at, at + size));
    at += Math.ceil(size / BLOCK_BYTES) * BLOCK_BYTES;
  }
  return members;
}

/** Returns the text of a header field, up to the first zero byte. */
function text(header: Uint8Array, [from, to]: readonly [number, number]): string {
  const field = header.subarray(from, to);
  const end = field.indexOf(0);
  return Buffer.from(field.subarray(0, end === -1 ? field.length : end)).toString('latin1');
}

function corrupt(file: string, problem: string): MurmurError {
  const hint = 'download the file again';
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'header', problem, hint });
}
