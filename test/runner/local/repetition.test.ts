import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { compareRepetition } from '../../../runner/local/run-inputs.ts';

async function runWithModel(name: string, content: string): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-repetition-'));
  onTestFinished(() => rm(folder, { recursive: true }));
  await mkdir(join(folder, 'replicas'));
  await writeFile(join(folder, 'replicas', name), content);
  return folder;
}

test('compares peer-K.mur of a stored simulation with K.mur of its repetition', async () => {
  const stored = await runWithModel('peer-0.mur', 'weights');
  expect(await compareRepetition(stored, await runWithModel('0.mur', 'weights'), [])).toMatchObject({ isEqual: true });
  expect((await compareRepetition(stored, await runWithModel('0.mur', 'other'), [])).text).toMatch(
    /^The models differ/,
  );
});
