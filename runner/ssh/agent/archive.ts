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

/** The content of a symbolic link is its target. */
type Member = [name: string, mode: number, mtimeMs: number, content: Uint8Array | string];

/** Packs files, given the local path of each name, so that a host needs nothing but Node to unpack them. */
export function packArchive(files: ReadonlyMap<string, string>): Uint8Array {
  const members = [...files].map(([name, path]): Member => {
    const stats = lstatSync(path);
    return [name, stats.mode, stats.mtimeMs, stats.isSymbolicLink() ? readlinkSync(path) : readFileSync(path)];
  });
  return gzipSync(pack(members), { level: 1 });
}

/** Unpacks an archive and deletes it. Returns the paths that it has written. */
export function unpackArchive(file: string, folder: string, keeps = (_path: string) => false): string[] {
  const members: Member[] = unpack(gunzipSync(readFileSync(file)));
  rmSync(file);
  mkdirSync(folder, { recursive: true });
  return members.flatMap(([name, mode, mtimeMs, content]) => {
    const path = join(folder, name);
    if (keeps(path)) return [];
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
