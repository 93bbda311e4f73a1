import type { Disk } from '../../src/system/disk.ts';

/** A disk with these files in `/data`, which nobody can write to. */
export function memoryDisk(files: Readonly<Record<string, Uint8Array | string>>): Disk {
  const bytesOf = (path: string) => {
    const content = files[path.replace('/data/', '')];
    return typeof content === 'string' ? new TextEncoder().encode(content) : (content ?? null);
  };
  return {
    list: async (folder) => (folder === '/data' ? Object.keys(files).map((name) => ({ name, kind: 'file' })) : null),
    read: async (path) => bytesOf(path),
    readNow: (path) => bytesOf(path),
    async open(path) {
      const bytes = bytesOf(path);
      return bytes && { path, size: bytes.length, read: (from, length) => bytes.slice(from, from + length) };
    },
    replace: () => Promise.reject(new Error('writes')),
  };
}
