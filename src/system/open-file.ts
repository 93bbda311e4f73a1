import { closeSync, openSync } from 'node:fs';

/** The synchronous counterpart of a `FileHandle`: disposing of the result closes its descriptor. */
export function openFile(path: string, flags: string | number = 'r'): { readonly fd: number } & Disposable {
  const fd = openSync(path, flags);
  return { fd, [Symbol.dispose]: () => closeSync(fd) };
}
