import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { decodeText } from '../../src/support/decode-text.ts';
import { configError, MurmurError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import { requireKnownParts, requirePrunable } from '../learner/check-manifest.ts';
import { type Manifest, resolveManifestPaths } from '../manifest.ts';
import { READABLE_VERSIONS, upgradeManifest } from '../upgrade-manifest.ts';

/** The size limit of a manifest. A model with a thousand layers takes less than 1 MB. */
export const MAX_MANIFEST_BYTES = 4 << 20;
/** The nesting limit, which protects recursive code. A layer's settings are eight levels deep. */
export const MAX_MANIFEST_DEPTH = 32;

/** Reads and validates a manifest file. Throws CONFIG_INVALID. */
export async function readManifest(file: string): Promise<Manifest> {
  return resolveManifestPaths(dirname(file), parseManifest(file, await readBounded(file)));
}

/** Parses and validates a manifest. Throws CONFIG_INVALID. */
export function parseManifest(file: string, text: string): Manifest {
  let json: unknown;
  try {
    json = JSON.parse(text);
  } catch {
    throw unusable(`${file} is not JSON`);
  }
  if (isDeeper(json, MAX_MANIFEST_DEPTH)) throw unusable(`${file} is nested deeper than ${MAX_MANIFEST_DEPTH} levels`);
  const version = (json as { murmuration?: unknown } | null)?.murmuration;
  if (typeof version === 'number' && !READABLE_VERSIONS.includes(version)) {
    const problem = `${file} has format version ${version}, but this murmur reads versions ${formatList(READABLE_VERSIONS.map(String))}`;
    const hint = 'run murmur plan again, and install the same version on every machine';
    throw configError('--run', problem, hint);
  }
  const manifest = upgradeManifest(json, { name: file, hint: (field) => `correct ${field} in ${file}` });
  requireKnownParts(manifest);
  requirePrunable(manifest);
  return manifest;
}

function isDeeper(value: unknown, depth: number): boolean {
  if (value === null || typeof value !== 'object') return false;
  return depth === 0 || Object.values(value).some((part) => isDeeper(part, depth - 1));
}

async function readBounded(file: string): Promise<string> {
  await using handle = await open(file).catch((error: NodeJS.ErrnoException) => {
    throw unusable(`cannot read ${file} (${error.code})`);
  });
  try {
    const buffer = Buffer.alloc(MAX_MANIFEST_BYTES + 1);
    let length = 0;
    for (let read = -1; read !== 0 && length < buffer.length; length += read) {
      ({ bytesRead: read } = await handle.read(buffer, length, buffer.length - length));
    }
    if (length > MAX_MANIFEST_BYTES) throw unusable(`${file} is larger than ${MAX_MANIFEST_BYTES} bytes`);
    const text = decodeText(buffer.subarray(0, length));
    if (text === null) throw unusable(`${file} is not UTF-8 or UTF-16 text`);
    return text;
  } catch (error) {
    if (error instanceof MurmurError) throw error;
    throw unusable(`cannot read ${file} (${(error as NodeJS.ErrnoException).code})`);
  }
}

function unusable(problem: string): MurmurError {
  const hint = 'pass the manifest.json that murmur plan wrote';
  return configError('--run', problem, hint);
}
