import { cpSync, mkdirSync, mkdtempSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { dataDifference, dataFingerprint } from '../../../runner/local/data-fingerprint.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { launchedTrainer } from '../../../trainer/run/launched-trainer.ts';
import { testManifest } from '../../support/manifest.ts';

let folder: string;
const at = (name: string) => join(folder, name);
const difference = (name = '') =>
  dataDifference(dataFingerprint(at(`own/${name}`))!, at(`copy/${name}`))?.replace(at('copy/'), '');

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'murmur-fingerprint-'));
  for (const name of ['cat', 'dog']) {
    mkdirSync(at(`own/${name}`), { recursive: true });
    writeFileSync(at(`own/${name}/1.txt`), name.repeat(1000));
  }
  cpSync(at('own'), at('copy'), { recursive: true });
});
afterEach(() => rmSync(folder, { recursive: true }));

test('a copy is equal, whatever hidden files it has', () => {
  writeFileSync(at('copy/.DS_Store'), 'x');
  expect(difference()).toBeUndefined();
});

test('a file that differs in one byte is named', () => {
  writeFileSync(at('copy/dog/1.txt'), `${'dog'.repeat(617)}dig${'dog'.repeat(382)}`);
  expect(difference()).toBe('dog/1.txt differs');
  expect(difference('dog/1.txt')).toBe('dog/1.txt differs');
});

test('so are a missing and an additional file', () => {
  writeFileSync(at('copy/cat/2.txt'), '');
  expect(difference()).toBe('cat/2.txt is an additional file');
  renameSync(at('copy/cat/1.txt'), at('copy/dog/2.txt'));
  expect(difference()).toBe('cat/1.txt is missing');
});

test('a file of 100 GB is compared by its size and a sample', () => {
  for (const side of ['own', 'copy']) truncateSync(at(`${side}/cat/1.txt`), 100e9);
  expect(difference()).toBeUndefined();
  truncateSync(at('copy/cat/1.txt'), 100e9 + 1);
  expect(difference()).toBe('cat/1.txt differs');
});

test('a launcher does not compare private data, or data at another path', () => {
  const fingerprintOf = (shards: string, data: string) => {
    const planned = testManifest();
    const manifest = { ...planned, data: { ...planned.data, path: at('own'), shards } } as Manifest;
    return launchedTrainer(manifest, null, { data }, null).inputsOf([0])[0]!.fingerprint;
  };
  expect(fingerprintOf('split', at('own'))).toMatchObject({ count: 2 });
  expect([fingerprintOf('own', at('own')), fingerprintOf('split', at('copy'))]).toEqual([null, null]);
});
