import { chmod, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest';
import { allowedPeers } from '../../runner/keys/allowed-peers.ts';
import { ensureKeyFile } from '../../runner/keys/key-file.ts';
import { readMetricsToken } from '../../runner/keys/metrics-token.ts';
import { readGivenKey, readRunKey, userKeyFile } from '../../runner/keys/run-key.ts';
import { failureOf } from '../support/failures.ts';

const makeKey = async (path: string) => (await ensureKeyFile(path)).isNew;
let folder: string;
const file = (name: string) => join(folder, name);
beforeAll(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-key-'));
});
afterEach(() => vi.unstubAllEnvs());
afterAll(() => rm(folder, { recursive: true }));

test('a key is made once, for its owner alone, and found by flag or variable', async () => {
  expect([await makeKey(file('swarm.key')), await makeKey(file('swarm.key'))]).toEqual([true, false]);
  expect((await stat(file('swarm.key'))).mode & 0o777).toBe(0o600);
  const key = await readRunKey(file('swarm.key'));
  expect(key).toHaveLength(32);
  expect(await readGivenKey(undefined)).toBeNull();
  vi.stubEnv('MURMUR_KEY', await readFile(file('swarm.key'), 'utf8'));
  expect(await readRunKey(undefined)).toEqual(key);
  await makeKey(file('other.key'));
  expect(await readRunKey(file('other.key'))).not.toEqual(key);
});

test('64 peers that start at once in an empty home folder get one private key', async () => {
  vi.stubEnv('HOME', file('home'));
  vi.stubEnv('XDG_CONFIG_HOME', '');
  const keys = await Promise.all(Array.from({ length: 64 }, () => readRunKey(undefined)));
  const path = file('home/.config/murmuration/swarm.key');
  expect(keys).toEqual(Array(64).fill(await readRunKey(path)));
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  await chmod(path, 0o644);
  expect(await readRunKey(undefined)).toEqual(keys[0]);
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  vi.stubEnv('XDG_CONFIG_HOME', file('elsewhere'));
  expect(userKeyFile()).toBe(file('elsewhere/murmuration/swarm.key'));
  expect(await readRunKey(undefined)).not.toEqual(keys[0]);
});

test('the metrics token is made once, for its owner alone, unless a variable has one', async () => {
  vi.stubEnv('XDG_CONFIG_HOME', file('config'));
  const tokens = await Promise.all([readMetricsToken(), readMetricsToken()]);
  const path = file('config/murmuration/metrics.token');
  expect(tokens).toEqual(Array(2).fill((await readFile(path, 'utf8')).trim()));
  expect((await stat(path)).mode & 0o777).toBe(0o600);
  vi.stubEnv('MURMUR_METRICS_TOKEN', 'a'.repeat(16));
  expect(await readMetricsToken()).toBe('a'.repeat(16));
  vi.stubEnv('MURMUR_METRICS_TOKEN', 'short');
  await expect(readMetricsToken()).rejects.toThrow(/^MURMUR_METRICS_TOKEN: does not contain a valid token/);
});

test('a key that another process has created but not yet written is awaited', async () => {
  await writeFile(file('slow.key'), '');
  const waiting = ensureKeyFile(file('slow.key'));
  setTimeout(() => writeFile(file('slow.key'), 'ab'.repeat(32)), 200);
  expect(await waiting).toEqual({ key: Buffer.alloc(32, 0xab), isNew: false });
});

test('without a writable home folder, the error says how to pass a key', async () => {
  await writeFile(file('no-folder'), '');
  vi.stubEnv('XDG_CONFIG_HOME', file('no-folder'));
  expect((await failureOf(readRunKey(undefined), 'CONFIG_INVALID')).message).toMatch(/cannot write .*MURMUR_KEY/);
});

test('a key that PowerShell has copied into UTF-16 is the same', async () => {
  await makeKey(file('plain.key'));
  const text = await readFile(file('plain.key'), 'utf8');
  await writeFile(file('wide.key'), Buffer.from(`\ufeff${text.replaceAll('\n', '\r\n')}`, 'utf16le'));
  expect(await readRunKey(file('wide.key'))).toEqual(await readRunKey(file('plain.key')));
});

test('an invalid key is refused without being printed, and is never replaced', async () => {
  await writeFile(file('notes'), 'my secret');
  for (const action of [readRunKey, makeKey]) {
    const { message } = await failureOf(action(file('notes')), 'CONFIG_INVALID');
    expect(message).toMatch(/^--key: \S+notes does not contain a valid key; create a key with murmur key FILE/);
    expect(message).not.toContain('secret');
  }
  expect((await failureOf(readRunKey(file('none')), 'CONFIG_INVALID')).message).toContain('does not exist');
  vi.stubEnv('MURMUR_KEY', 'my secret');
  const { message } = await failureOf(readRunKey(undefined), 'CONFIG_INVALID');
  expect(message).toMatch(/^MURMUR_KEY: the variable does not contain a valid key;/);
  expect(message).not.toContain('secret');
});

test('allowed peers are read as people write them down', async () => {
  const [one, two] = [
    '12D3KooWPu4DBNRcUs1yjWcSURJH5gEacajjy8jfT5aRroK6grKV',
    '12D3KooWGNm2idA5TWhfLiFzDr9aJ6JjuCfCRj79c4Eq1m8wYuJZ',
  ];
  await writeFile(file('peers'), `# ours\r\n${one}\r\n\r\n /ip4/10.0.0.2/tcp/4001/p2p/${two} # node 2\r\n`);
  expect([...(await allowedPeers(file('peers')))]).toEqual([one, two]);
  await writeFile(file('peers'), `${one}\nnode2\n`);
  expect((await failureOf(allowedPeers(file('peers')), 'CONFIG_INVALID')).message).toContain('line 2 of');
});
