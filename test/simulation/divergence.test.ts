/** @module-tag slow */
import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { parametersOf } from '../../trainer/formats/mur/container.ts';
import { readContainer } from '../../trainer/formats/mur/read-container.ts';
import { accuracyOf, faultKinds, runWithFault } from './faulty-peer.ts';

/** `MURMUR_DIVERGENCE_SEEDS=100` runs a longer campaign. */
const SEEDS = Number(process.env['MURMUR_DIVERGENCE_SEEDS'] ?? 4);

const exchanges = [
  ['a pinned plan', { strategy: 'partial', density: 0.05 }],
  ['the default exchange', {}],
] as const;

// The seeds take turns with the kinds of fault and with the exchanges.
test.each(
  Array.from({ length: SEEDS }, (_, index) => {
    const [name, exchange] = exchanges[(index + Math.floor(index / faultKinds.length)) % exchanges.length]!;
    return { name, exchange, seed: index + 1 };
  }),
)(
  'seed $seed with $name: when one of four peers gets bad numbers, the others end within two points of a run of three',
  async ({ seed, exchange }) => {
    const random = seededRandom(seed);
    const faulty = random.below(4);
    const fault = { kind: faultKinds[seed % faultKinds.length]!, peers: [faulty], from: random.uniform() ** 2 };
    const training = random.below(2) === 0 ? {} : { optimizer: 'adamw', learningRate: 0.01 };
    const three = await runWithFault({ seed, exchange, training, peers: 3 }, null);
    expect(three.warnings).toEqual([]);

    const { reports, survivors, files, warnings } = await runWithFault({ seed, exchange, training }, fault);
    const healthy: string[] = [0, 1, 2, 3].filter((index) => index !== faulty).map((index) => `peer-${index}`);
    expect([...files.keys()]).toEqual(expect.arrayContaining(healthy));
    expect(warnings.filter(({ peer }) => healthy.includes(peer))).toEqual([]);
    for (const peer of healthy) {
      expect(reports[survivors.indexOf(peer)]!.accuracy).toBeGreaterThan(three.reports[0]!.accuracy! - 0.02);
    }
  },
);

test.each([
  { strategy: 'trellis' },
  { strategy: 'dense' },
  { strategy: 'all-reduce' },
  { strategy: 'dgc' },
  { strategy: 'ad-psgd' },
  { strategy: 'consgd' },
  { topology: 'gossip' },
  { strategy: 'partial', untrusted: true },
  { strategy: 'adaptive' },
  { strategy: 'adaptive', untrusted: true },
] as const)('with the exchange %j, a diverging peer stops alone', async (exchange) => {
  const definition = { exchange, training: { learningRate: 0.03 }, limits: { samples: 10_000 } };
  const { reports, survivors, files } = await runWithFault(definition, { kind: 'another unit', peers: [0], from: 0.3 });
  expect(survivors).toEqual(['peer-1', 'peer-2', 'peer-3']);
  expect(files.size).toBe(4);
  for (const { accuracy } of reports) expect(accuracy).toBeGreaterThan(0.5);
});

test.each(exchanges)(
  'when every peer diverges with %s, the run fails and each peer leaves its last good model',
  async (_, exchange) => {
    const fault = { kind: 'NaN', peers: [0, 1, 2, 3], from: 0.5 } as const;
    const { error, files, warnings } = await runWithFault({ exchange }, fault);
    expect(error).toMatchObject({ code: 'TRAINING_DIVERGED', message: expect.stringContaining('extreme values') });
    expect(warnings.filter(({ code }) => code === 'LAST_GOOD_MODEL')).toHaveLength(4);
    for (const [name, file] of files) {
      const weights = parametersOf(await readContainer(name, Readable.from([file])));
      expect(await accuracyOf(weights)).toBeGreaterThan(0.75);
    }
  },
);

test.each(['adaptive', 'partial', 'local-sgd', 'none'] as const)(
  'with %s, the large updates of skewed shards are not mistaken for divergence',
  async (strategy) => {
    const definition = { data: { labelsPerPeer: 3 }, exchange: { strategy }, limits: { samples: 8_000 } };
    const { survivors, warnings } = await runWithFault(definition, null);
    expect(warnings).toEqual([]);
    expect(survivors).toHaveLength(4);
  },
);

test('with ad-psgd, skewed shards may lose an early round but stop no peer', async () => {
  const definition = {
    data: { labelsPerPeer: 3 },
    exchange: { strategy: 'ad-psgd' as const },
    limits: { samples: 8_000 },
  };
  expect((await runWithFault(definition, null)).survivors).toHaveLength(4);
});
