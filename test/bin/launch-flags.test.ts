import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { repeatableArguments, variablesOf } from '../../bin/launch/flags.ts';
import { murmur } from './murmur.ts';

test('the stored arguments of a launch have no values of variables, and no earlier run', () => {
  const args = 'launch --resume old --env A=secret --env=B=secret --env C --resume=older -- train --env D=1';
  expect(repeatableArguments(args.split(' ')).join(' ')).toBe('launch --env A --env B --env C -- train --env D=1');
});

test.each([
  ['my-token=secret', /expected NAME or NAME=VALUE/],
  ['MURMUR_TEST_UNSET', /is not set here/],
])('--env %s is refused without quoting a value', (text, message) => {
  expect(() => variablesOf([text])).toThrow(message);
  expect(() => variablesOf([text])).not.toThrow('secret');
});

test('a host file that is too long gets a hint about host files', async () => {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'murmur-'));
  await writeFile(join(folder.path, 'hosts'), 'node1\n'.repeat(200_000));
  const { status, stderr } = await murmur(['launch', 'quickstart', '--hosts', 'hosts'], folder.path);
  expect(status).toBe(2);
  expect(stderr).toBe(
    'murmur: --hosts: hosts is 1200000 bytes, which exceeds the limit of 1048576; list one host per line, and only the hosts of this run\n',
  );
});
