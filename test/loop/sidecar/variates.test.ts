/** @module-tag slow */
import { expect, test } from 'vitest';
import { correctionOf, measure, sampleOf } from '../../../peer/sync/variates/factors.ts';
import { packTuple } from '../../../protocols/flat-tuple.ts';
import { decodeAnnouncement, encodeAnnouncement, factorsLength } from '../../../protocols/variates/messages.ts';
import { addScaled } from '../../../src/kernels/elementwise.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { LoopWorld } from '../../support/loop-world.ts';
import type { SimulatedLoop } from '../../support/simulated-loops.ts';
import { VectorVariates } from '../../support/vector-variates.ts';

const SIZE = 512;
const SIDES = [
  { rows: 9, columns: 20 },
  { rows: 5, columns: 1 },
];

function announcement(ranks: number[], strength: number) {
  const random = seededRandom(`${ranks} ${strength}`);
  return {
    ranks,
    strength,
    values: Float32Array.from({ length: factorsLength(ranks, SIDES) }, () => random.uniform() - 0.5),
  };
}

/** A loop whose loss is quadratic, with a minimum that lies `skew` from zero in a direction of its own. */
function site(loop: SimulatedLoop, skew: number) {
  const [variates, random] = [new VectorVariates(loop), seededRandom(loop.name)];
  const minimum = loop.weights.map(() => skew * random.normal());
  const train = (steps: number, scale = 1) =>
    loop.train(steps, () => {
      const gradient = loop.weights.map((weight, k) => scale * (weight - minimum[k]! + 0.02 * random.normal()));
      variates.correct(gradient);
      addScaled(loop.weights, gradient, -0.05 / scale);
    });
  return { loop, train, correction: variates.correction };
}

function scenario(
  name: string,
  skew: number,
  body: (sites: ReturnType<typeof site>[], world: LoopWorld) => Promise<void>,
) {
  test(name, () => {
    const world = new LoopWorld({ latencyMs: 10 }, { size: SIZE, initial: 0, streaming: 'always' });
    return world.run(async () => {
      const sites = (await world.joinAll(3)).map((loop) => site(loop, skew));
      await Promise.all(sites.map(({ train }) => train(160)));
      await body(sites, world);
    });
  });
}

const rms = (values: Float32Array) => Math.hypot(...values) / Math.sqrt(SIZE);

test('an announcement keeps four bits of each value', () => {
  const sent = announcement([3, 1], 0.5);
  const received = decodeAnnouncement(encodeAnnouncement(sent, SIDES), SIDES);
  expect(received).toMatchObject({ ranks: [3, 1], strength: 0.5 });
  expect(Math.max(...received.values.map((value, k) => Math.abs(value - sent.values[k]!)))).toBeLessThan(0.5 / 14);
});

test.each([
  ['ranks', [0, 2], 24],
  ['ranks', [0], 0],
  ['payload', [0, 1], 11],
  ['scale', [0, 1], 12],
])('an announcement with invalid %s is refused', (field, ranks, bytes) => {
  expect(() => decodeAnnouncement(packTuple([1, Buffer.from(ranks), Buffer.alloc(bytes, 255)]), SIDES)).toThrow(field);
});

test('corrections sum to zero, whatever ranks and strengths the peers choose', () => {
  const all = [announcement([4, 1], 1), announcement([2, 0], 0.3), announcement([8, 1], 0)].map((each) =>
    measure(each, SIDES),
  );
  const samples = all.map((own, index) => sampleOf(correctionOf(own, all.toSpliced(index, 1), SIDES), SIDES));
  expect(samples.every((each) => Math.hypot(...each) > 0.1)).toBe(true);
  expect(Math.hypot(...samples[0]!.map((value, k) => value + samples[1]![k]! + samples[2]![k]!))).toBeLessThan(1e-5);
});

scenario('mixed shards get no correction', 0, async (sites) => {
  expect(sites.map(({ correction }) => rms(correction))).toEqual([0, 0, 0]);
});

scenario('corrections cancel after a departure, a restart and a join', 0.1, async (sites, world) => {
  const expectToCancel = async () => {
    await Promise.all(sites.map(({ train }) => train(80)));
    const sum = new Float32Array(SIZE);
    for (const { correction } of sites) addScaled(sum, correction, 1);
    expect(Math.min(...sites.map(({ correction }) => rms(correction)))).toBeGreaterThan(0.05);
    expect(rms(sum)).toBeLessThan(0.015);
  };
  await expectToCancel();
  await sites.pop()!.loop.crash();
  await expectToCancel();
  for (const shard of [2, 3]) {
    sites.push(site(await world.join(`p${shard}`, { peers: shard + 1, shard, join: 'p0' }), 0.1));
    await expectToCancel();
  }
});

for (const scale of [1e4, 1e38]) {
  scenario(`a gradient that is ${scale} times too large does not reach the others`, 0.1, async (sites) => {
    await sites[0]!.train(1, scale);
    for (let round = 0; round < 20; round++) {
      await Promise.all(sites.map(({ train }) => train(8)));
      expect(rms(sites[1]!.correction)).toBeLessThan(0.3);
    }
  });
}
