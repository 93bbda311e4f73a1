import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import type { Publication, Publisher } from '../../peer/replica/publishing/publisher.ts';
import { Replica } from '../../peer/replica/replica.ts';
import { ResidualSelector } from '../../peer/replica/residual-selector.ts';
import { strategies, strategyOf } from '../../peer/strategies/registry.ts';
import { updateCodecById } from '../../src/codecs/update-codecs.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import { ReplicatedSum } from '../../src/sum/replicated-sum.ts';
import { seededRandom } from '../../src/support/random.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import type { Optimizer } from '../../trainer/optimizers/optimizer.ts';
import { optimizerOf } from '../../trainer/optimizers/optimizers.ts';
import { layoutOf } from '../support/layouts.ts';
import { testManifest } from '../support/manifest.ts';
import { stepInput } from '../support/step-input.ts';

const unit = 2 ** -24;
const origin = 'a/0000000000000001';
const layout = layoutOf([
  { name: 'kernel', shape: [30, 20] },
  { name: 'bias', shape: [20] },
  { name: 'out', shape: [20, 9] },
]);

interface Peer {
  readonly publisher: Publisher;
  readonly replica: Replica;
  readonly optimizer: Optimizer;
  /** Takes a random step and publishes at the end of the round. */
  round(round: number, swarmSamples?: number, mask?: Uint8Array): Promise<Publication>;
}

function peerOf(exchange: Partial<Manifest['exchange']>, phase = 0, seed = 1): Peer {
  const random = seededRandom(seed).fork(phase);
  const replica = new Replica(new Int32Array(layout.size), { unit, origin, hashSeed: 3 });
  const manifest = testManifest({ exchange });
  const selector = new ResidualSelector(replica, random.fork('own'), manifest.exchange);
  const config = { ...swarmConfigOf(manifest), layout };
  const components = { config, replica, selector, phase, sinceMs: null };
  const strategy = strategyOf(manifest.exchange);
  const publisher = strategy.createPublisher(components);
  const setting = strategy.settings(config);
  const optimizer = optimizerOf(manifest.training).create(layout, manifest.training);
  const gradient = new Float32Array(layout.size);
  return {
    publisher,
    replica,
    optimizer,
    round(round, swarmSamples = 1e6, mask) {
      gradient.forEach((_, i) => {
        gradient[i] = random.normal();
      });
      replica.applyStep(optimizer, stepInput(gradient, 0.1));
      return publisher.publication({
        round,
        setting: setting(swarmSamples),
        beganMs: 0,
        nowMs: 100 * (round + 1),
        mask: mask ?? null,
      });
    },
  };
}

const exchanges = fc.record({
  partitions: fc.oneof(fc.integer({ min: 1, max: 10 }), fc.constantFrom(layout.size, layout.size + 7, 2000)),
  density: fc.constantFrom(0.001, 0.01, 0.3, 1),
  warmup: fc.constantFrom<number[][]>([], [0.5]),
  lookahead: fc.constantFrom('auto' as const, 'recent' as const, 2),
});

describe.each([...strategies])('strategy contract: %s', (name, strategy) => {
  test('an update stays inside its partition, and equals what its bytes decode to', async () => {
    await fc.assert(
      fc.asyncProperty(exchanges, fc.nat({ max: 5 }), fc.nat(), async (exchange, phase, seed) => {
        const { replica, round } = peerOf({ ...exchange, strategy: name }, phase, seed);
        const receiver = new ReplicatedSum(new Int32Array(layout.size), 3);
        for (let n = 0; n < 6; n++) {
          const { partition, partitions, code, encoded, delta, residualMs } = await round(n, n * 100);
          const range = partitionRange(partition, partitions, layout.size);
          const positions = delta.positions ?? Uint32Array.from(delta.values, (_, k) => delta.offset + k);
          expect(positions.every((at) => at >= range.low && at < range.high)).toBe(true);
          expect(partition).toBeLessThan(partitions);
          expect(residualMs).toBeGreaterThanOrEqual(0);
          expect(residualMs).toBeLessThanOrEqual(100 * (n + 1));
          const received = updateCodecById(code).decode(structuredClone(encoded), { layout, range, unit });
          expect(receiver.apply({ origin, from: n, to: n + 1, delta: received })).toBe('next');
          expect(replica.publish(delta)).toBe(n + 1);
        }
        expect(replica.sum.values).toEqual(receiver.values);
      }),
      { numRuns: 60 },
    );
  });

  test('selecting and encoding do not modify the weights', async () => {
    const { replica, publisher, round } = peerOf({ strategy: name });
    await round(0);
    const before = replica.residual.slice();
    await publisher.publication({
      round: 1,
      setting: { localSteps: 2, partitions: 4, density: 0.05 },
      beganMs: 0,
      nowMs: 200,
      mask: null,
    });
    expect(replica.residual).toEqual(before);
    expect(replica.sum.vector.isEmpty()).toBe(true);
  });

  test('its fixed settings make a valid manifest with the declared rounds', () => {
    const manifest = testManifest({ exchange: { strategy: name, ...strategy.fixed } });
    const { localSteps, partitions, density } = strategy.settings(swarmConfigOf(manifest))(1e6);
    expect(localSteps).toBe(manifest.exchange.localSteps);
    expect(partitions).toBeLessThanOrEqual(manifest.exchange.partitions);
    expect(density).toBeGreaterThanOrEqual(manifest.exchange.density);
  });
});

describe('partial', () => {
  const partitions = 5;

  test('every peer goes through all partitions in turn, and peers are out of phase', async () => {
    const peers = Array.from({ length: partitions }, (_, phase) => peerOf({ strategy: 'partial', partitions }, phase));
    const seen = peers.map(() => new Set<number>());
    for (let n = 0; n < partitions; n++) {
      const inFlight = await Promise.all(peers.map(async ({ round }) => (await round(n)).partition));
      expect(new Set(inFlight).size).toBe(partitions);
      inFlight.forEach((partition, peer) => seen[peer]!.add(partition));
    }
    for (const { size } of seen) expect(size).toBe(partitions);
  });

  test.each([0.01, 0.1, 0.5])('publishes the largest entries of its partition at density %f', async (density) => {
    const { replica, round } = peerOf({ strategy: 'partial', partitions: 2, density });
    const { partition, delta } = await round(0);
    const { low, high } = partitionRange(partition, 2, layout.size);
    expect(delta.positions).toHaveLength(Math.floor((high - low) * density));
    const sent = new Set(delta.positions);
    const least = Math.min(...[...sent].map((at) => Math.abs(replica.residual[at]!)));
    for (let at = low; at < high; at++) {
      if (!sent.has(at)) expect(Math.abs(replica.residual[at]!)).toBeLessThanOrEqual(least);
    }
  });

  test('warm-up follows the sample count of the swarm', async () => {
    // A full cycle takes 2 steps of 16 samples for each of 4 partitions on each of 2 peers.
    const turns = 2 * 16 * 4 * 2;
    const { round } = peerOf({ strategy: 'partial', density: 0.05, warmup: [0.5, 0.2] });
    const entriesAt = async (samples: number) => (await round(0, samples)).delta.values.length;
    expect([await entriesAt(0), await entriesAt(turns - 1)]).toEqual([100, 100]);
    expect([await entriesAt(turns), await entriesAt(2 * turns)]).toEqual([40, 10]);
  });

  test('pruned entries are not selected', async () => {
    const mask = new Uint8Array(layout.size).map((_, at) => at % 3);
    const { positions } = (await peerOf({ strategy: 'partial', density: 1 }).round(0, 1e6, mask)).delta;
    expect(positions!.length).toBeGreaterThan(100);
    expect(positions!.every((at) => at % 3 !== 0)).toBe(true);
  });

  test('publishes one entry if the density rounds to zero, and none if the residual is zero', async () => {
    const { round } = peerOf({ strategy: 'partial', density: 0.0001 });
    expect((await round(0)).delta.values).toHaveLength(1);
    const pruned = new Uint8Array(layout.size);
    expect((await round(1, 1e6, pruned)).delta.values).toHaveLength(0);
  });

  test('the whole residual is eventually published', async () => {
    const { replica, publisher, round } = peerOf({ strategy: 'partial', density: 0.25 });
    const publish = ({ delta }: Publication) => replica.publish(delta);
    publish(await round(0));
    const still = () => Math.max(...replica.residual.map(Math.abs));
    const before = still();
    for (let n = 1; n < 400; n++) {
      publish(
        await publisher.publication({
          round: n,
          setting: { localSteps: 2, partitions: 4, density: 0.25 },
          beganMs: 0,
          nowMs: n,
          mask: null,
        }),
      );
    }
    expect(still()).toBeLessThan(before / 100);
  });
});

describe('trellis', () => {
  test('encodes all entries in about as many bytes as top-k would use', async () => {
    const bytesOf = async (strategy: string) =>
      (await peerOf({ strategy, partitions: 1, density: 0.05 }).round(0)).encoded.payload.length;
    const { delta, sparse } = await peerOf({ strategy: 'trellis', partitions: 1, density: 0.05 }).round(0);
    expect(delta.values.filter((value) => value !== 0).length).toBeGreaterThan(layout.size / 2);
    expect(sparse).toBe(false);
    expect(Math.abs((await bytesOf('trellis')) - (await bytesOf('partial')))).toBeLessThan(15);
  });

  test('skips pruned entries, and sends exact values at very high or very low density', async () => {
    const mask = new Uint8Array(layout.size).map((_, at) => at % 3);
    const pruned = (await peerOf({ strategy: 'trellis', density: 0.05 }).round(0, 1e6, mask)).delta;
    expect(pruned.positions!.every((at) => at % 3 !== 0)).toBe(true);
    for (const density of [0.6, 0.001]) {
      expect((await peerOf({ strategy: 'trellis', density }).round(0)).delta.positions).not.toBeNull();
    }
  });
});

test.each(['dense', 'none'] as const)('%s reduces the residual to half a fixed-point unit or less', async (name) => {
  const { replica, round } = peerOf({ strategy: name });
  for (let n = 0; n < 5; n++) {
    const { delta, sparse, partitions } = await round(n);
    // No momentum is to be masked.
    expect(sparse).toBe(false);
    expect(partitions).toBe(1);
    expect(delta.values.filter((value) => value !== 0).length).toBeGreaterThan(layout.size / 2);
    replica.publish(delta);
    for (const value of replica.residual) expect(Math.abs(value)).toBeLessThanOrEqual(unit / 2);
  }
});
