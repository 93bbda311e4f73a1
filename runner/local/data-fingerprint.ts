/** Compares two copies of a data set on different machines, and reads only a bounded sample of each. */

import { createHash } from 'node:crypto';
import { fstatSync, readdirSync, readSync } from 'node:fs';
import { join, relative } from 'node:path';
import { formatQuantity } from '../../src/support/format.ts';
import { openFile } from '../../src/system/open-file.ts';
import { statsOf } from './file-stamps.ts';

const MAX_SAMPLED_FILES = 1_000;
const MAX_READ_BYTES = 2 ** 26;
/** Of a file that is too large to read in full, this many evenly spaced blocks are read. */
const BLOCKS = 16;

export interface DataFingerprint {
  readonly count: number;
  /** The digest of all file names. */
  readonly names: string;
  /** The name and the digest of each sampled file. The name is empty if the data set is that file. */
  readonly files: readonly (readonly [string, string])[];
}

/** Returns null if there is no such file or folder. */
export function dataFingerprint(path: string): DataFingerprint | null {
  const names = filesAt(path);
  if (names.length === 0) return null;
  const stride = Math.ceil(names.length / MAX_SAMPLED_FILES);
  const sampled = names.filter((_, index) => index % stride === 0);
  const files = sampled.map((name) => [name, digestOf(join(path, name), sampled.length)] as const);
  return { count: names.length, names: digestOfNames(names), files };
}

/** Describes how the data set at `path` differs from the expected one, or returns null. */
export function dataDifference({ count, names, files }: DataFingerprint, path: string): string | null {
  for (const [name, expected] of files) {
    const digest = digestOf(join(path, name), files.length);
    if (digest !== expected) return `${join(path, name)} ${digest === '' ? 'is missing' : 'differs'}`;
  }
  const own = filesAt(path);
  if (digestOfNames(own) === names) return null;
  const extra = files.length === count ? own.find((name) => !files.some(([known]) => known === name)) : undefined;
  if (extra !== undefined) return `${join(path, extra)} is an additional file`;
  return `${path} has ${own.length === count ? 'other file names' : `${formatQuantity(own.length, 'file')}, not ${count}`}`;
}

/** Lists the files in sorted order, without hidden ones such as `.DS_Store`. */
function filesAt(path: string): string[] {
  const stats = statsOf(path);
  if (!stats?.isDirectory()) return stats ? [''] : [];
  const entries = readdirSync(path, { recursive: true, withFileTypes: true }).filter((entry) => !entry.isDirectory());
  const names = entries.map(({ parentPath, name }) => relative(path, join(parentPath, name)));
  return names.filter((name) => !/(^|\/)\./.test(name)).sort();
}

function digestOfNames(names: readonly string[]): string {
  return names.reduce((hash, name) => hash.update(`${name}\0`), createHash('sha256')).digest('base64');
}

/** Returns an empty string if the file cannot be read. */
function digestOf(file: string, sampledFiles: number): string {
  if (!statsOf(file)?.isFile()) return '';
  try {
    using opened = openFile(file);
    const { size } = fstatSync(opened.fd);
    const block = Buffer.alloc(Math.ceil(Math.min(size, MAX_READ_BYTES / sampledFiles) / BLOCKS));
    const hash = createHash('sha256').update(`${size}`);
    for (let k = 0; k < BLOCKS; k++) {
      const position = Math.floor((k * (size - block.length)) / (BLOCKS - 1));
      hash.update(block.subarray(0, readSync(opened.fd, block, 0, block.length, position)));
    }
    return hash.digest('base64');
  } catch {
    return '';
  }
}
