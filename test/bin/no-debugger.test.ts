import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const pathOf = (name: string) => fileURLToPath(new URL(`../../${name}`, import.meta.url));

test('SIGUSR1 ends a command that has no handler, and does not open the debugger', async () => {
  await workplace.write('slow.mjs', `console.log('loading'); await new Promise((end) => setTimeout(end, 60_000));`);
  const plan = workplace.start('plan', 'slow.mjs');
  await until(() => (plan.stdout + plan.stderr).includes('loading'));
  plan.kill('SIGUSR1');
  expect(await plan.ended).toMatchObject({ signal: 'SIGUSR1', stderr: expect.not.stringContaining('Debugger') });
});

test('a debugger that a signal has opened during startup ends the process', async () => {
  const script = `(await import('node:inspector')).open(0);
    await import(${JSON.stringify(pathOf('src/system/no-debugger.ts'))});
    setTimeout(() => {}, 60_000);`;
  const args = ['--import', 'tsx', '--input-type', 'module', '--eval', script];
  expect(await once(spawn(process.execPath, args, { cwd: pathOf('.') }), 'exit')).toEqual([null, 'SIGUSR1']);
});

test.each([
  'bin/murmur.ts',
  'bin/murmur-for-python.ts',
  'loop/process/sidecar-process.ts',
  'loop/process/model-file-process.ts',
  'runner/ssh/agent/main.ts',
  'runner/scheduler/task/main.ts',
])('%s turns the debugger off first', (entry) => {
  expect(/^import .*/m.exec(readFileSync(pathOf(entry), 'utf8'))![0]).toContain('system/no-debugger.ts');
});
