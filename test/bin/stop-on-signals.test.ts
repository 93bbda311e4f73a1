import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect, onTestFinished, test } from 'vitest';

const module = new URL('../../bin/stop-on-signals.ts', import.meta.url);

/** A process that never finishes shutting down. It reports when shutdown starts and that it is still alive. */
async function dawdler(before = '') {
  const script = `
    import { stopOnSignals } from ${JSON.stringify(module.href)};
    import { whileOpening } from ${JSON.stringify(new URL('../trainer/machine/large-data.ts', module).href)};
    stopOnSignals().signal.addEventListener('abort', () => console.log('ending'));
    process.stdin.on('data', () => console.log('still here'));
    ${before}
    console.log('at work');
  `;
  const root = fileURLToPath(new URL('../..', import.meta.url));
  const child = spawn(process.execPath, ['--import', 'tsx', '--input-type', 'module', '--eval', script], { cwd: root });
  onTestFinished(() => void child.kill('SIGKILL'));
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  const says = async () => (await lines.next()).value;
  expect(await says()).toBe('at work');
  /** Checks twice, because the process may read its input before it handles signals that arrived at the same time. */
  const staysAlive = async () => {
    for (const question of ['?', '!']) {
      child.stdin.write(question);
      expect(await says()).toBe('still here');
    }
  };
  return { child, says, staysAlive };
}

test('a repeated signal stops the process immediately only if it comes at least a second later', async () => {
  const { child, says, staysAlive } = await dawdler();
  child.kill('SIGTERM');
  child.kill('SIGINT');
  expect(await says()).toBe('ending');
  child.kill('SIGTERM');
  await staysAlive();
  const exit = once(child, 'exit');
  const again = setInterval(() => child.kill('SIGTERM'), 200);
  expect(await exit).toEqual([1, null]);
  clearInterval(again);
});

test.each(['SIGHUP', 'SIGUSR1', 'SIGUSR2'] as const)('%s never cuts short a shutdown in progress', async (signal) => {
  const { child, says, staysAlive } = await dawdler();
  child.kill(signal);
  expect(await says()).toBe('ending');
  await new Promise((later) => setTimeout(later, 1_200));
  child.kill(signal);
  child.kill('SIGTERM');
  await staysAlive();
});

test('SIGTERM ends a process at once while it is busy opening a folder of data', async () => {
  const { child } = await dawdler(`await whileOpening({ path: '.' }, () => { console.log('at work'); for (;;); });`);
  child.kill('SIGTERM');
  expect(await once(child, 'exit')).toEqual([null, 'SIGTERM']);
});

test('once the data is open, SIGTERM begins a graceful stop again', async () => {
  const { child, says, staysAlive } = await dawdler(`await whileOpening({ path: '.' }, async () => {});`);
  child.kill('SIGTERM');
  expect(await says()).toBe('ending');
  await staysAlive();
});
