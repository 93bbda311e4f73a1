import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { canonicalJson, manifestDigest, manifestDigests, manifestSections } from '../../src/config/run-identity.ts';
import { MAX_FEEDS, MAX_PARTITIONS, MAX_PEERS } from '../../src/config/swarm-config.ts';
import { isFailure } from '../../src/support/errors.ts';
import { seededRandom } from '../../src/support/random.ts';
import { checkManifest, type Manifest, manifestSchema, resolveManifestPaths } from '../../trainer/manifest.ts';
import { pinnedManifest } from '../support/manifest.ts';

const manifest = pinnedManifest();

function accepts(value: unknown): boolean {
  try {
    checkManifest(value, { name: 'the manifest', hint: () => '' });
    return true;
  } catch (error) {
    if (isFailure(error, 'CONFIG_INVALID')) return false;
    throw error;
  }
}

const withField = (section: keyof Manifest, field: string, value: unknown) => ({
  ...manifest,
  [section]: { ...(manifest[section] as object), [field]: value },
});

describe('a manifest', () => {
  test('survives a JSON round trip', () => {
    expect(manifestSchema.parse(JSON.parse(JSON.stringify(manifest)))).toEqual(manifest);
  });

  test('allows at most MAX_PEERS peers', () => {
    expect(accepts({ ...manifest, peers: MAX_PEERS })).toBe(true);
    expect(accepts({ ...manifest, peers: MAX_PEERS + 1 })).toBe(false);
  });

  test('allows at most MAX_PARTITIONS partitions', () => {
    expect(accepts(withField('exchange', 'partitions', MAX_PARTITIONS))).toBe(true);
    expect(accepts(withField('exchange', 'partitions', MAX_PARTITIONS + 1))).toBe(false);
  });

  test('rejects missing and unknown fields', () => {
    for (const section of Object.keys(manifest) as (keyof Manifest)[]) {
      const { [section]: _left, ...others } = manifest;
      expect(accepts(others)).toBe(false);
      const value = manifest[section];
      if (typeof value !== 'object' || value === null) continue;
      expect(accepts(withField(section, 'surprise', 1))).toBe(false);
      for (const field of Object.keys(value)) expect(accepts(withField(section, field, undefined))).toBe(false);
    }
    expect(accepts({ ...manifest, surprise: 1 })).toBe(false);
  });

  test('rejects a setting of another strategy', () => {
    expect(accepts(withField('exchange', 'budgetBytesPerSecond', 1000))).toBe(false);
    expect(accepts(withField('exchange', 'strategy', 'adaptive'))).toBe(false);
  });

  test.each<[keyof Manifest, string, unknown[]]>([
    ['training', 'batchSize', [0, 1.5, 65_537]],
    ['training', 'learningRate', [0, -1, 101, Number.NaN, Number.POSITIVE_INFINITY]],
    ['training', 'momentum', [-0.1, 1]],
    ['training', 'schedule', ['square']],
    ['exchange', 'strategy', ['', 5, 'a'.repeat(65)]],
    ['training', 'optimizer', ['', null]],
    ['training', 'weightDecay', [-0.1, 1.1, null]],
    ['training', 'beta2', [-0.1, 1]],
    ['training', 'warmup', [-0.1, 1, 100]],
    ['exchange', 'localSteps', [0, 10_001]],
    ['exchange', 'partitions', [0, 0.5]],
    ['exchange', 'density', [0, 1.01]],
    ['exchange', 'warmup', [[0], [2], Array.from({ length: 17 }, () => 0.5)]],
    ['exchange', 'lookahead', ['pending', -1, MAX_PEERS + 1]],
    ['exchange', 'staleness', [0, 1_000_001]],
    ['exchange', 'topology', ['ring', null]],
    ['exchange', 'feeds', [1, MAX_FEEDS + 1, 2.5]],
    ['exchange', 'latticeBits', [7, 29]],
    ['evaluation', 'everySamples', [0, 0.5]],
    ['target', 'value', [0, 1.1, -1]],
    ['target', 'metric', ['perplexity']],
    ['limits', 'seconds', [0, 31 * 86_400]],
    ['data', 'labelsPerPeer', [0, 257]],
  ])('with %s.%s out of bounds is refused', (section, field, values) => {
    for (const value of values) expect(accepts(withField(section, field, value))).toBe(false);
  });

  test.each(['Upper', '', '-dash', 'a b', '../x', 'a'.repeat(65)])('may not be called "%s"', (name) => {
    expect(accepts({ ...manifest, name })).toBe(false);
  });
});

describe('digests', () => {
  const changes: [string, Manifest][] = [
    ['name', pinnedManifest({ name: 'other' })],
    ['seed', pinnedManifest({ seed: 6 })],
    ['peers', pinnedManifest({ peers: 3 })],
    ['model', pinnedManifest({ model: { topology: { other: 1 } } })],
    ['start', { ...manifest, start: { path: 'start.mur', sha256: 'ab'.repeat(32) } }],
    ['data', pinnedManifest({ data: { train: 601 } })],
    ['training', pinnedManifest({ training: { learningRate: 0.2 } })],
    ['training', { ...manifest, task: { name: 'regression' } }],
    ['exchange', pinnedManifest({ exchange: { density: 0.06 } })],
    ['evaluation', pinnedManifest({ evaluation: { samples: 101 } })],
    ['target', pinnedManifest({ target: { value: 0.91 } })],
    ['limits', pinnedManifest({ limits: { seconds: 101 } })],
  ];

  test.each(changes)('detect a different %s and change only for that section', (section, changed) => {
    const own = manifestDigests(manifest);
    const theirs = manifestDigests(changed);
    expect(manifestSections.filter((name) => own[name] !== theirs[name])).toEqual([section]);
    expect(manifestDigest(changed)).not.toBe(manifestDigest(manifest));
  });

  test('ignore machine-specific fields', () => {
    const local = pinnedManifest({ data: { path: 'elsewhere' }, backend: 'cpu' });
    expect(manifestDigests(local)).toEqual(manifestDigests(manifest));
    expect(manifestDigest(local)).toBe(manifestDigest(manifest));
    const begun = { ...manifest, start: { path: 'start.mur', sha256: 'ab'.repeat(32) } };
    const here = resolveManifestPaths('/runs/one', begun);
    expect(here.start!.path).toBe('/runs/one/start.mur');
    expect(resolveManifestPaths('/elsewhere', here)).toEqual(here);
    expect(manifestDigest(here)).toBe(manifestDigest(begun));
  });

  test('do not depend on the order of keys', async () => {
    const reversed = (value: unknown): unknown => {
      if (Array.isArray(value)) return value.map(reversed);
      if (value === null || typeof value !== 'object') return value;
      return Object.fromEntries(
        Object.entries(value)
          .reverse()
          .map(([key, part]) => [key, reversed(part)]),
      );
    };
    expect(manifestDigest(reversed(manifest) as Manifest)).toBe(manifestDigest(manifest));
    await fc.assert(
      fc.property(fc.jsonValue(), (value) => {
        expect(canonicalJson(reversed(value))).toBe(canonicalJson(value));
        expect(JSON.parse(canonicalJson(value))).toEqual(JSON.parse(JSON.stringify(value)));
      }),
    );
  });
});

test('2,000 mutated manifests are each accepted or rejected without a crash', () => {
  const random = seededRandom('hostile manifests');
  const odd: unknown[] = [
    null,
    -1,
    0,
    1.5,
    1e300,
    '',
    'x'.repeat(1000),
    [],
    {},
    [[1]],
    true,
    undefined,
    { toString: 1 },
  ];
  const mutated = (value: unknown, depth: number): unknown => {
    if (depth === 0 || value === null || typeof value !== 'object') return odd[random.below(odd.length)];
    const entries = Object.entries(value);
    const chosen = random.below(Math.max(1, entries.length));
    return Object.fromEntries(entries.map(([key, part], at) => [key, at === chosen ? mutated(part, depth - 1) : part]));
  };
  let refused = 0;
  for (let n = 0; n < 2000; n++) if (!accepts(mutated(manifest, random.below(4)))) refused++;
  expect(refused).toBeGreaterThan(1000);
});
