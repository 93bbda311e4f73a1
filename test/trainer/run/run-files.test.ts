import { expect, test } from 'vitest';
import type { Manifest } from '../../../trainer/manifest.ts';
import { readRunFile } from '../../../trainer/run/run-files.ts';

test('a peer warns if it cannot read the initial weights that a joiner asks for', async () => {
  const manifest = { start: { path: 'missing-start.mur' } } as Manifest;
  const warnings: string[] = [];
  const chunks = readRunFile(manifest, 'start', (code, message) => warnings.push(`${code}: ${message}`));
  await expect(chunks[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: 'ENOENT' });
  expect(warnings).toEqual([expect.stringMatching(/^START_UNREADABLE: .*missing-start\.mur/)]);
});
