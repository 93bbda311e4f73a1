import { createWriteStream } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import yauzl from 'yauzl';

/** The files needed from the wheels: TensorFlow's C library, its headers and dependencies, and the CUDA libraries. */
const wanted = [
  /^tensorflow\/libtensorflow_(cc|framework)\.so\.2$/,
  /^tensorflow\/include\/(tensorflow\/|xla\/)?(c|tsl|core\/platform)\/.*\.h$/,
  /^tensorflow\.libs\/.*\.so/,
  /^nvidia\/[^/]+\/(lib|bin|nvvm)\/.*[^/]$/,
];

/** Extracts the needed files from a wheel whose checksum has been verified, and returns their paths. */
export async function unpack(file: string, folder: string): Promise<string[]> {
  const unpacked: string[] = [];
  // yauzl rejects entry names that would escape the folder.
  const zip = await yauzl.openPromise(file, { autoClose: false });
  try {
    for await (const entry of zip.eachEntry()) {
      if (!wanted.some((pattern) => pattern.test(entry.fileName))) continue;
      const path = join(folder, entry.fileName);
      await mkdir(dirname(path), { recursive: true });
      // In archives created on Unix, the upper 16 bits hold the file mode.
      const mode = (entry.externalFileAttributes >>> 16) & 0o777;
      await pipeline(await zip.openReadStreamPromise(entry), createWriteStream(path, { mode: mode || 0o644 }));
      unpacked.push(entry.fileName);
    }
  } finally {
    zip.close();
  }
  return unpacked;
}
