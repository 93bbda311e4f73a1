import { createHash } from 'node:crypto';
import {
  closeSync,
  fsyncSync,
  lstatSync,
  mkdirSync,
  openSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname } from 'node:path';
import { backUpFile } from '../../src/system/backup.ts';
import { isRelativePath } from './host/protocol.ts';

/** The largest model takes 1.5 GiB. A larger file stays on its host. */
export const MAX_DOWNLOAD_BYTES = 2 ** 31;

/**
 * A download that gets its final name only once it is verified and flushed. Synchronous writes provide backpressure.
 */
export class Download {
  readonly #target: string;
  readonly #draft: string;
  readonly #descriptor: number;
  readonly #hash = createHash('sha256');
  #expectedBytes = 0;
  #expectedDigest = '';
  #bytes = 0;

  constructor(target: string) {
    this.#target = target;
    this.#draft = `${target}.part`;
    mkdirSync(dirname(target), { recursive: true });
    this.#descriptor = openSync(this.#draft, 'w');
  }

  /** @param header the length and the SHA-256, separated by a space */
  expect(header: string): void {
    const [length, digest = ''] = header.split(' ');
    this.#expectedBytes = Number(length) || 0;
    this.#expectedDigest = digest;
    if (this.#expectedBytes > MAX_DOWNLOAD_BYTES)
      throw new Error(`the file is larger than ${MAX_DOWNLOAD_BYTES / 2 ** 20} MiB`);
  }

  append(bytes: Buffer): void {
    this.#bytes += bytes.length;
    if (this.#bytes > this.#expectedBytes)
      throw new Error(`received more than the expected ${this.#expectedBytes} bytes`);
    this.#hash.update(bytes);
    writeFileSync(this.#descriptor, bytes);
  }

  commit(): void {
    if (this.#bytes !== this.#expectedBytes) throw new Error(`${this.#bytes} of ${this.#expectedBytes} bytes arrived`);
    if (this.#hash.digest('hex') !== this.#expectedDigest) throw new Error('the copy has a different SHA-256');
    fsyncSync(this.#descriptor);
    // An equal file is not downloaded, and the user may have edited this one.
    backUpFile(this.#target, null);
    renameSync(this.#draft, this.#target);
  }

  /** Releases the file, and deletes it unless it was committed. */
  discard(): void {
    closeSync(this.#descriptor);
    rmSync(this.#draft, { force: true });
  }
}

/**
 * Recreates a host's symbolic link. One that leaves its folder could redirect later downloads, so its target is saved as text.
 *
 * @param remoteFolder The folder that holds the link on the host.
 */
export function saveLink(path: string, target: string, remoteFolder: string): void {
  const relative = (target.startsWith(`${remoteFolder}/`) ? target.slice(remoteFolder.length + 1) : target).replace(
    /^\.\/|\/$/g,
    '',
  );
  mkdirSync(dirname(path), { recursive: true });
  if (!isRelativePath(relative) || process.platform === 'win32') {
    rmSync(`${path}.symlink`, { force: true });
    writeFileSync(`${path}.symlink`, `${target}\n`);
    return;
  }
  if (lstatSync(path, { throwIfNoEntry: false })?.isFile()) backUpFile(path, null);
  rmSync(path, { force: true });
  symlinkSync(relative, path);
}
