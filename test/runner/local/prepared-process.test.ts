import { execFile } from 'node:child_process';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ARGUMENTS_TO_COME, preparePeerProcess } from '../../../runner/local/prepared-process.ts';
import { startPeerProcess } from '../../../runner/local/supervised-peer.ts';
import { builtModule } from '../../end-to-end/built-murmur.ts';

let folder: string;
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-prepared-'));
});
afterAll(() => rm(folder, { recursive: true }));

test('a process that was prepared takes the arguments of the first peer, and the next one has its own', async () => {
  const module = join(folder, 'told.mjs');
  await writeFile(
    module,
    `import { writeFileSync } from 'node:fs';
     const [file] = process.argv.slice(2);
     const end = (how, [file]) => { writeFileSync(file, how); process.exit(0); };
     if (file === '${ARGUMENTS_TO_COME}') process.on('message', ({ args }) => end('told', args));
     else end('started', [file]);`,
  );
  const command = preparePeerProcess({ module, execArgv: [] });
  const listener = { onEvent: () => {}, onInvalidLine: () => {} };
  const ways: string[] = [];
  for (const name of ['first', 'second']) {
    const file = join(folder, name);
    const { exited } = startPeerProcess(command, [file], listener);
    expect(await exited).toMatchObject({ code: 0 });
    ways.push(await readFile(file, 'utf8'));
  }
  expect(ways).toEqual(['told', 'started']);
});

test('one that nobody needs keeps its parent from nothing, and ends with it', async () => {
  const parent = join(folder, 'parent.mjs');
  const path = JSON.stringify(builtModule);
  await writeFile(
    parent,
    `import { fork } from 'node:child_process';
     const child = fork(${path}, ['${ARGUMENTS_TO_COME}'], { stdio: ['ignore', 'inherit', 'inherit', 'ipc'] });
     child.unref();
     child.channel.unref();`,
  );
  // Its output is inherited: that it ends here says that both have.
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [parent], { timeout: 30_000 });
  expect([stdout, stderr]).toEqual(['', '']);
});
