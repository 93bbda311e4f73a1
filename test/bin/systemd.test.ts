/** @module-tag slow */
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { exitStatus } from '../../bin/exit-status.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();
const name = 'murmur-peer@.service';
const unit = readFileSync(new URL(`../../deploy/${name}`, import.meta.url), 'utf8');
const settings = new Map([...unit.matchAll(/^(\w+)=(.*)$/gm)].map(([, key, value]) => [key!, value!]));

test('systemd understands every line of the unit', { tags: 'root' }, async ({ skip }) => {
  skip(spawnSync('systemd-analyze', ['--version']).status !== 0, 'systemd-analyze is not installed');
  // systemd checks that the command exists.
  const file = await workplace.write(name, unit.replace(/^ExecStart=murmur /m, `ExecStart=${process.execPath} `));
  const { status, stderr } = spawnSync('systemd-analyze', ['verify', file], { encoding: 'utf8' });
  // Host units that our unit refers to may have errors of their own.
  expect(stderr.split('\n').filter((line) => line.includes('murmur'))).toEqual([]);
  expect(status, stderr).toBe(0);
});

test("the unit's command starts a peer, and its exit statuses match those of a peer", async () => {
  const endless = ['--set', 'target.value=1', '--set', 'limits.samples=1000000000'];
  const planned = await workplace.run('plan', 'small.mjs', '--peers', '1', '--key', 'swarm.key', ...endless);
  expect(planned.status, planned.stderr).toBe(0);
  const flags = ['--listen', '/ip4/127.0.0.1/tcp/0', '--json'];
  const [command, ...words] = settings.get('ExecStart')!.split(' ');
  const args = words.flatMap((word) =>
    word === '$FLAGS' ? flags : word.replace(/^(\/etc\/murmuration\/%i|\$\{CREDENTIALS_DIRECTORY\})/, workplace.folder),
  );
  expect(command).toBe('murmur');
  const peer = workplace.start(...args);
  await peer.told('progress');
  peer.kill('SIGTERM');
  const { status } = await peer.ended;
  expect(status).toBe(exitStatus.notReached);
  expect(settings.get('SuccessExitStatus')).toBe(`${exitStatus.notReached}`);
  expect(settings.get('RestartPreventExitStatus')).toBe(`${exitStatus.badInput}`);
  for (const left of ['0.mur', 'state/identity.key']) expect(existsSync(workplace.path(left)), left).toBe(true);
});
