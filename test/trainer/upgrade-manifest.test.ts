import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { parseManifest } from '../../trainer/run/manifest-file.ts';
import { acceptedDigests, upgradeSimulation } from '../../trainer/upgrade-manifest.ts';

const released = (name: string) => readFileSync(new URL(`../released/${name}`, import.meta.url), 'utf8').trim();
const parse = (json: object) => parseManifest('manifest.json', JSON.stringify(json));
const sample = JSON.parse(released('manifest-3/manifest.json'));
/** Sections that replace those of the sample, as release 6635c9e stored them in files and in checkpoints, with its digest. */
const variants = released('manifest-3/variants.jsonl')
  .split('\n')
  .map((line) => JSON.parse(line));
const upgraded = (exchange: object) => parse({ ...sample, exchange });

test.each(variants)('versions 2 and 3 of $version3 give one manifest, which knows its old digest', (variant) => {
  const manifest = parse({ ...sample, ...variant.version3 });
  expect(parse({ ...sample, ...variant.version2, murmuration: 2 })).toEqual(manifest);
  const savedAgain = parse(manifest);
  expect(savedAgain).toEqual(manifest);
  expect(acceptedDigests(savedAgain)).toEqual([manifestDigest(manifest), variant.digest]);
});

test.each([
  [{ strategy: 'partial', control: 'auto', partitions: 4 }, { strategy: 'adaptive' }],
  [
    { strategy: 'none', density: 0.5 },
    { strategy: 'none', localSteps: 4 },
  ],
  [{ strategy: 'ako', control: 'auto', partitions: 4 }, { strategy: 'ako' }],
])('the stored exchange %j has the digest of %j', (stored, current) => {
  expect(manifestDigest(upgraded(stored))).toBe(manifestDigest(upgraded(current)));
});

test('a manifest cannot claim the old digest of other settings', () => {
  const invited = upgraded({ strategy: 'none', density: 0.5 });
  const forged = { ...invited, exchange: upgraded({ strategy: 'dense' }).exchange };
  expect(acceptedDigests(parse(forged))).not.toContain(acceptedDigests(invited)[1]);
});

test('a manifest of version 4 keeps its digest', () => {
  const text = released('manifest-4/manifest.json');
  const manifest = parseManifest('manifest.json', text);
  expect(manifest).toEqual(JSON.parse(text));
  expect(manifestDigest(manifest)).toBe(released('manifest-4/digest.txt'));
});

test('the faults of a stored simulation are found under their former name', () => {
  expect(upgradeSimulation({ happenings: [], trace: true })).toEqual({ faults: [], trace: true });
});
