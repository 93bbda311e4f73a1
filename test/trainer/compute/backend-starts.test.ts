import { backend, findBackend } from '@tensorflow/tfjs-core';
import { expect, it } from 'vitest';
import { chooseBackend, onBackend } from '../../../trainer/compute/backends.ts';

// This test has its own file, and therefore its own process, because a backend starts only once.
it('starts concurrently requested backends one at a time', async () => {
  const twice = ['wasm', 'cpu', 'wasm', 'cpu'] as const;
  expect(await Promise.all(twice.map((name) => chooseBackend(name)))).toEqual(twice);
  for (const name of [...twice].reverse()) await onBackend(name, () => expect(backend()).toBe(findBackend(name)));
});
