import { appendFile, mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { openAt } from '../../../trainer/resolver/data.ts';

test('a large file is read once, unless the file, its settings or the seed change, or time passes', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  await using folder = await mkdtempDisposable(join(tmpdir(), 'murmur-'));
  const path = join(folder.path, 'wide.csv');
  const padding = ' '.repeat(2 ** 14);
  const rows = Array.from({ length: 1100 }, (_, row) => `${row / 7}${padding},${row % 2}\n`);
  await writeFile(path, `x,label\n${rows.join('')}`);
  const data = { kind: 'table', path, train: null, test: null };

  const first = await openAt(data, 1);
  expect(await openAt({ task: 'classification', ...data, paths: undefined }, 1)).toBe(first);
  expect((await openAt({ ...data, task: 'regression' }, 1)).task).toBe('regression');
  const inferred = await openAt(data, 1);
  expect(inferred.task).toBe('classification');
  const reseeded = await openAt(data, 2);
  expect(reseeded).not.toBe(inferred);
  await appendFile(path, '0.5,1\n');
  const longer = await openAt(data, 2);
  expect(longer.train.count + longer.test.count).toBe(1101);
  vi.advanceTimersByTime(2000);
  expect(await openAt(data, 2)).not.toBe(longer);
});
