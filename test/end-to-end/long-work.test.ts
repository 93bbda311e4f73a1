import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { open } from 'node:fs/promises';
import { expect, onTestFinished, test } from 'vitest';
import { builtModule } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

test('a command that waits for its input shows its progress, and ends on SIGTERM', async () => {
  await once(spawn('mkfifo', [workplace.path('slow.jsonl')]), 'exit');
  const child = spawn(process.execPath, [builtModule, 'report', 'slow.jsonl'], { cwd: workplace.folder });
  onTestFinished(() => void child.kill('SIGKILL'));
  await using _ = await open(workplace.path('slow.jsonl'), 'w');
  expect(String(await once(child.stderr, 'data'))).toMatch(/^murmur: reading slow\.jsonl: 0 B \[[\d.]+ s\]\n$/);
  child.kill('SIGTERM');
  expect(await once(child, 'exit')).toEqual([null, 'SIGTERM']);
});
