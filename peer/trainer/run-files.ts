import { createReadStream } from 'node:fs';
import type { RunFile } from '../../protocols/run-files/run-files.ts';
import { withStoredNames } from '../../src/former-names.ts';
import type { Manifest } from '../../src/manifest.ts';

/** Yields a file for a peer that joins with an invitation. Throws if the run has no such file. */
export async function* readRunFile(manifest: Manifest, file: RunFile): AsyncIterable<Uint8Array> {
  if (file === 'manifest') yield Buffer.from(JSON.stringify(withStoredNames(withoutLocalFields(manifest))));
  else if (manifest.start === null) throw new Error('the run starts from random weights');
  else yield* createReadStream(manifest.start.path);
}

/** Removes this machine's paths and backend. A required path becomes a placeholder, which the receiver replaces. */
function withoutLocalFields(manifest: Manifest): Manifest {
  const { data, start } = manifest;
  return {
    ...manifest,
    start: start && { ...start, path: '-' },
    data: { ...data, path: data.path && '-', ...(data.testPath !== undefined && { testPath: '-' }) },
    backend: null,
  };
}
