import { createReadStream } from 'node:fs';
import type { RunFile } from '../../protocols/run-files/run-files.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import type { Warn } from '../../src/support/warnings.ts';
import type { Manifest } from '../manifest.ts';

/** Yields a file for a peer that joins with an invitation. Throws if the run has no such file. */
export async function* readRunFile(manifest: Manifest, file: RunFile, warn: Warn): AsyncIterable<Uint8Array> {
  if (file === 'manifest') yield Buffer.from(JSON.stringify(withoutLocalFields(manifest)));
  else if (manifest.start === null) throw new Error('the run starts from random weights');
  else yield* readStart(manifest.start.path, warn);
}

/** The joiner sees only a reset stream, so the cause is reported on this side. */
async function* readStart(path: string, warn: Warn): AsyncIterable<Uint8Array> {
  try {
    yield* createReadStream(path);
  } catch (error) {
    const problem = `cannot send the initial weights to a joining peer: ${(error as Error).message}`;
    warn('START_UNREADABLE', `${problem}; restore the file, or let it join through another peer`);
    throw error;
  }
}

/** Removes this machine's paths and backend. A required path becomes a placeholder, which the receiver replaces. */
function withoutLocalFields(manifest: Manifest): Manifest {
  const { start } = manifest;
  const { paths: _, ...data } = manifest.data;
  return {
    ...withoutSource(manifest),
    start: start && { ...start, path: '-' },
    data: { ...data, path: data.path && '-', ...(data.testPath !== undefined && { testPath: '-' }) },
    backend: null,
  };
}
