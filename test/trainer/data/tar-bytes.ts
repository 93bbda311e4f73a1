import { createSync, WriteEntry } from 'tar';

/** Returns a tar archive of regular files. */
export function tarBytes(files: Readonly<Record<string, Uint8Array>>): Uint8Array {
  const entries = Object.entries(files).map(([path, content]) => new WriteEntry({ path }, content));
  return Buffer.concat([...createSync({}, entries)]);
}
