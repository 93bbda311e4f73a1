import {
  lstatSync,
  mkdirSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import { pack, unpack } from 'msgpackr';

/** The content of a symbolic link is its target, and that of a folder is null. */
type Member = [name: string, mode: number, mtimeMs: number, content: Uint8Array | string | null];

/** Packs files and empty folders, given the local path of each name, so that a host needs nothing but Node to unpack them. */
export function packArchive(files: ReadonlyMap<string, string>): Uint8Array {
  const members = [...files].map(([name, path]): Member => {
    const stats = lstatSync(path);
    const content = stats.isDirectory() ? null : stats.isSymbolicLink() ? readlinkSync(path) : readFileSync(path);
    return [name, stats.mode, stats.mtimeMs, content];
  });
  return gzipSync(pack(members), { level: 1 });
}

/** Unpacks an archive. Returns the paths of the files that it has written. */
export function unpackArchive(file: string, folder: string, keeps = (_path: string) => false): string[] {
  const members: Member[] = unpack(gunzipSync(readFileSync(file)));
  mkdirSync(folder, { recursive: true });
  return members.flatMap(([name, mode, mtimeMs, content]) => {
    const path = join(folder, name);
    if (content === null && !lstatSync(path, { throwIfNoEntry: false })) mkdirSync(path, { recursive: true });
    if (content === null || keeps(path)) return [];
    mkdirSync(dirname(path), { recursive: true });
    // Writing through an earlier link would change the file that it points to.
    rmSync(path, { force: true });
    if (typeof content === 'string') symlinkSync(content, path);
    else {
      writeFileSync(path, content, { mode });
      utimesSync(path, new Date(), new Date(mtimeMs));
    }
    return path;
  });
}
