import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Accumulator } from '../../peer/accumulator/vectors/accumulator.ts';
import { ResidualSelector } from '../../peer/accumulator/vectors/residual-selector.ts';
import { exchangeConfigOf, type GivenExchange } from '../../peer/strategies/exchange-settings.ts';
import { strategies } from '../../peer/strategies/registry.ts';
import { updateCodecById } from '../../src/codecs/update-codecs.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import { ReplicatedSum } from '../../src/sum/replicated-sum.ts';
import { seededRandom } from '../../src/support/random.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { layoutOf } from '../support/layouts.ts';
import { pinnedManifest, pinnedStrategyOf } from '../support/manifest.ts';

const unit = 2 ** -24;
const origin = 'a/0000000000000001';
const layout = layoutOf([
  { name: 'kernel', shape: [30, 20] },
  { name: 'bias', shape: [20] },
  { name: 'out', shape: [20, 9] },
]);

function peerOf(exchange: Partial<GivenExchange>, shard = 0, seed = 1) {
  const random = seededRandom(seed).fork(shard);
  const accumulator = new Accumulator(new Int32Array(layout.size), { unit, origin, hashSeed: 3 });
  const manifest = pinnedManifest({ exchange });
  const selector = new ResidualSelector(accumulator, random.fork('own'), exchangeConfigOf(manifest.exchange));
  const config = { ...swarmConfigOf(manifest), layout };
  const strategy = pinnedStrategyOf(manifest);
  const encode = (round: number, swarmSamples = 1e6, mask: Uint8Array | null = null) => {
    const { partitions, density } = strategy.settings(config)(swarmSamples);
    const range = partitionRange((round + shard) % partitions, partitions, layout.size);
    return { range, ...strategy.encode({ config, accumulator, selector, shard, range, density, mask }) };
  };
  /** Takes a random step, and encodes the round's update. */
  const round: typeof encode = (...args) => {
    accumulator.accumulate(
      Float32Array.from({ length: layout.size }, () => random.normal()),
      0.1,
    );
    return encode(...args);
  };
  return { accumulator, encode, round };
}

const exchanges = fc.record({
  partitions: fc.oneof(fc.integer({ min: 1, max: 10 }), fc.constantFrom(layout.size, layout.size + 7, 2000)),
  density: fc.constantFrom(0.001, 0.01, 0.3, 1),
  warmup: fc.constantFrom<number[][]>([], [0.5]),
  lookahead: fc.constantFrom('auto' as const, 'recent' as const, 2),
});

const pinned = [...strategies].flatMap(([name, strategy]) => (strategy.isPlanned ? [] : [[name, strategy] as const]));

describe.each(pinned)('strategy contract: %s', (name, strategy) => {
  test('an update stays inside its partition, and equals what its bytes decode to', async () => {
    await fc.assert(
      fc.property(exchanges, fc.nat({ max: 5 }), fc.nat(), (exchange, phase, seed) => {
        const { accumulator, round } = peerOf({ ...exchange, strategy: name }, phase, seed);
        const receiver = new ReplicatedSum(new Int32Array(layout.size), 3);
        for (let n = 0; n < 6; n++) {
          const { range, code, encoded, delta } = round(n, n * 100);
          const positions = delta.positions ?? Uint32Array.from(delta.values, (_, k) => delta.offset + k);
          expect(positions.every((at) => at >= range.low && at < range.high)).toBe(true);
          const received = !strategy.isShared
            ? delta
            : updateCodecById(code).decode(structuredClone(encoded), { layout, range, unit });
          expect(receiver.apply({ origin, from: n, to: n + 1, delta: received })).toBe('next');
          expect(accumulator.publish(delta)).toBe(n + 1);
        }
        expect(accumulator.sum.values).toEqual(receiver.values);
      }),
      { numRuns: 60 },
    );
  });

  test('selecting and encoding do not modify the weights', () => {
    const { accumulator, encode, round } = peerOf({ strategy: name });
    round(0);
    const before = accumulator.residual.slice();
    encode(1);
    expect(accumulator.residual).toEqual(before);
    expect(accumulator.sum.vector.isEmpty()).toBe(true);
  });

  test('its fixed settings make a valid manifest with the declared rounds', () => {
    const manifest = pinnedManifest({ exchange: { strategy: name } });
    const declared = exchangeConfigOf(manifest.exchange);
    const { localSteps, partitions, density } = strategy.settings(swarmConfigOf(manifest))(1e6);
    expect(localSteps).toBe(declared.localSteps);
    expect(partitions).toBeLessThanOrEqual(declared.partitions);
    expect(density).toBeGreaterThanOrEqual(declared.density);
  });
});

describe('partial', () => {
  test.each([0.01, 0.1, 0.5])('publishes the largest entries of its partition at density %f', (density) => {
    const { accumulator, round } = peerOf({ strategy: 'partial', partitions: 2, density });
    const { range, delta } = round(0);
    const { low, high } = range;
    expect(delta.positions).toHaveLength(Math.floor((high - low) * density));
    const sent = new Set(delta.positions);
    const least = Math.min(...[...sent].map((at) => Math.abs(accumulator.residual[at]!)));
    for (let at = low; at < high; at++) {
      if (!sent.has(at)) expect(Math.abs(accumulator.residual[at]!)).toBeLessThanOrEqual(least);
    }
  });

  test('warm-up follows the sample count of the swarm', () => {
    // A full cycle takes 2 steps of 16 samples for each of 4 partitions on each of 2 peers.
    const turns = 2 * 16 * 4 * 2;
    const { round } = peerOf({ strategy: 'partial', density: 0.05, warmup: [0.5, 0.2] });
    const entriesAt = (samples: number) => round(0, samples).delta.values.length;
    expect([entriesAt(0), entriesAt(turns - 1)]).toEqual([100, 100]);
    expect([entriesAt(turns), entriesAt(2 * turns)]).toEqual([40, 10]);
  });

  test('pruned entries are not selected', () => {
    const mask = new Uint8Array(layout.size).map((_, at) => at % 3);
    const { positions } = peerOf({ strategy: 'partial', density: 1 }).round(0, 1e6, mask).delta;
    expect(positions!.length).toBeGreaterThan(100);
    expect(positions!.every((at) => at % 3 !== 0)).toBe(true);
  });

  test('publishes one entry if the density rounds to zero, and none if the residual is zero', () => {
    const { round } = peerOf({ strategy: 'partial', density: 0.0001 });
    expect(round(0).delta.values).toHaveLength(1);
    const pruned = new Uint8Array(layout.size);
    expect(round(1, 1e6, pruned).delta.values).toHaveLength(0);
  });

  test('the whole residual is eventually published', () => {
    const { accumulator, encode, round } = peerOf({ strategy: 'partial', density: 0.25 });
    accumulator.publish(round(0).delta);
    const still = () => Math.max(...accumulator.residual.map(Math.abs));
    const before = still();
    for (let n = 1; n < 400; n++) accumulator.publish(encode(n).delta);
    expect(still()).toBeLessThan(before / 100);
  });
});

describe('trellis', () => {
  test('encodes all entries in about as many bytes as top-k would use', () => {
    const bytesOf = (strategy: string) =>
      peerOf({ strategy, partitions: 1, density: 0.05 }).round(0).encoded.payload.length;
    const { delta } = peerOf({ strategy: 'trellis', partitions: 1, density: 0.05 }).round(0);
    expect(delta.values.filter((value) => value !== 0).length).toBeGreaterThan(layout.size / 2);
    expect(delta.positions).toBeNull();
    expect(Math.abs(bytesOf('trellis') - bytesOf('partial'))).toBeLessThan(15);
  });

  test('skips pruned entries, and sends exact values at very high or very low density', () => {
    const mask = new Uint8Array(layout.size).map((_, at) => at % 3);
    const pruned = peerOf({ strategy: 'trellis', density: 0.05 }).round(0, 1e6, mask).delta;
    expect(pruned.positions!.every((at) => at % 3 !== 0)).toBe(true);
    for (const density of [0.6, 0.001]) {
      expect(peerOf({ strategy: 'trellis', density }).round(0).delta.positions).not.toBeNull();
    }
  });
});

test.each(['dense', 'none'] as const)('%s reduces the residual to half a fixed-point unit or less', (name) => {
  const { accumulator, round } = peerOf({ strategy: name });
  for (let n = 0; n < 5; n++) {
    const { delta, range } = round(n);
    // No momentum is to be masked.
    expect(delta.positions).toBeNull();
    expect(range).toEqual({ low: 0, high: layout.size });
    expect(delta.values.filter((value) => value !== 0).length).toBeGreaterThan(layout.size / 2);
    accumulator.publish(delta);
    for (const value of accumulator.residual) expect(Math.abs(value)).toBeLessThanOrEqual(unit / 2);
  }
});
