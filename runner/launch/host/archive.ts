import { lstatSync, mkdirSync, readFileSync, readlinkSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { createSync, extractSync, WriteEntry } from 'tar';

/** Packs files, links and empty folders as gzipped tar, given the local path of each name. */
export function packArchive(files: ReadonlyMap<string, string>): Uint8Array {
  // An archive needs at least one entry.
  const entries = [['.', '.'] as const, ...files].map(([path, source]) => {
    const stats = lstatSync(source);
    if (stats.isDirectory()) return new WriteEntry({ path, type: 'Directory', mode: 0o777 });
    if (stats.isSymbolicLink()) return new WriteEntry({ path, type: 'SymbolicLink', linkpath: readlinkSync(source) });
    return new WriteEntry({ path, mode: stats.mode, mtime: stats.mtime }, readFileSync(source));
  });
  // Without `preservePaths`, the name `a:b` would lose what looks like a drive.
  return Buffer.concat([...createSync({ gzip: { level: 1 }, preservePaths: true }, entries)]);
}

/** Unpacks an archive of `packArchive`. Returns the paths of the files that it has written. */
export function unpackArchive(file: string, folder: string, keeps = (_path: string) => false): string[] {
  const written: string[] = [];
  mkdirSync(folder, { recursive: true });
  extractSync({
    file,
    cwd: folder,
    strict: true,
    // A user's link may point out of the folder, as to a data set, and a file may hold only zeros.
    preservePaths: true,
    maxDecompressionRatio: Number.POSITIVE_INFINITY,
    filter(name, { type }) {
      const path = join(folder, name);
      if (type === 'Directory') return !lstatSync(path, { throwIfNoEntry: false });
      if (keeps(path)) return false;
      // Writing through an earlier link would change the file that it points to.
      rmSync(path, { force: true });
      written.push(path);
      return true;
    },
  });
  return written;
}
