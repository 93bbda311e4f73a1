import { Readable } from 'node:stream';
import { beforeAll, describe, expect, test } from 'vitest';
import { decodeTrainerState } from '../../../peer/checkpoint/trainer-state.ts';
import { evaluationSamples } from '../../../peer/replica/evaluation-samples.ts';
import type { ArrivedFrame, RoundInput } from '../../../peer/replica/replica-host.ts';
import { Trainer } from '../../../peer/replica/trainer.ts';
import { decodeFrame, encodeFrame } from '../../../protocols/updates/frame.ts';
import type { Compute } from '../../../src/compute/compute.ts';
import { createCompute } from '../../../src/compute/tensorflow-compute.ts';
import { parametersOf } from '../../../src/container/container.ts';
import { readContainer } from '../../../src/container/read-container.ts';
import type { Usage } from '../../../src/container/usage.ts';
import type { Dataset } from '../../../src/datasets/dataset.ts';
import { digitsDataset } from '../../../src/datasets/digits.ts';
import { picturePreparation } from '../../../src/datasets/input-scaling.ts';
import type { Manifest } from '../../../src/manifest.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { failureOf } from '../../support/failures.ts';
import { testManifest } from '../../support/manifest.ts';

let compute: Compute;
let dataset: Dataset;

beforeAll(async () => {
  compute = await createCompute({ topology: testManifest().model.topology, backend: 'wasm' });
  dataset = digitsDataset({ seed: 5, train: 600, test: 200 });
  return () => compute.dispose();
});

const originOf = (shard: number) => `peer-${shard}/000000000000000${shard}`;
const clock = new VirtualClock(1_790_000_000_000);

function trainerOf(
  shard: number,
  exchange: Partial<Manifest['exchange']> = {},
  manifest = testManifest({ exchange }),
  former: { readonly checkpoint: Uint8Array | null; readonly origin: string } = {
    checkpoint: null,
    origin: originOf(shard),
  },
): Trainer {
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(1));
  return new Trainer({ compute, dataset, samples, clock }, { manifest, shard, ...former });
}

const input = (fields: Partial<RoundInput> = {}): RoundInput => ({
  arrived: [],
  members: 1,
  swarmSamples: 0,
  ownSamples: 0,
  delayRounds: 1,
  setting: { localSteps: 2, partitions: 4, density: 0.05 },
  ...fields,
});

/** Rounds of one trainer; the frames that it published. */
async function train(trainer: Trainer, shard: number, rounds: number): Promise<ArrivedFrame[]> {
  const frames: ArrivedFrame[] = [];
  for (let round = 0; round < rounds; round++) {
    const { frame } = await trainer.round(input());
    if (frame !== null) frames.push({ origin: originOf(shard), bytes: frame.bytes });
  }
  return frames;
}

function edited(bytes: Uint8Array, change: object): Uint8Array {
  return encodeFrame({ ...decodeFrame(bytes, { layout: compute.layout, nowMs: clock.nowMs() }), ...change });
}

describe.each(['partial', 'dense', 'none'] as const)('a trainer with the strategy %s', (strategy) => {
  test('learns: the loss falls and the accuracy rises, of S and of the latent replica', async () => {
    const trainer = trainerOf(0, { strategy, density: 0.2, lookahead: 1 });
    const before = await trainer.evaluate('final', 0);
    const losses: number[] = [];
    for (let round = 0; round < 80; round++) losses.push((await trainer.round(input())).loss);
    const mean = (part: number[]) => part.reduce((sum, loss) => sum + loss, 0) / part.length;
    expect(mean(losses.slice(-10))).toBeLessThan(0.6 * mean(losses.slice(0, 10)));
    const after = await trainer.evaluate('final', 0);
    expect(after.accuracy).toBeGreaterThan(before.accuracy! + 0.2);
    expect(after.latentAccuracy).toBeGreaterThan(before.latentAccuracy! + 0.2);
    expect(after.fingerprintHolds).toBe(true);
  });

  test('goes on from its checkpoint where it stood', async () => {
    const trainer = trainerOf(0, { strategy, lookahead: 1 });
    for (let round = 0; round < 5; round++) await trainer.round(input());
    const former = { checkpoint: trainer.checkpoint(), origin: 'peer-0/00000000000000ff' };
    const restored = trainerOf(0, { strategy, lookahead: 1 }, undefined, former);
    for (let round = 0; round < 5; round++) {
      expect((await restored.round(input())).loss).toBe((await trainer.round(input())).loss);
    }
  });

  test('counts what it did', async () => {
    const trainer = trainerOf(0, { strategy });
    const steps = 3;
    const setting = { localSteps: steps, partitions: 4, density: 0.05 };
    const { frame, samples, localSteps, drifts } = await trainer.round(input({ setting }));
    expect({ samples, localSteps, drifts }).toEqual({ samples: steps * 16, localSteps: steps, drifts: [] });
    expect(frame === null).toBe(strategy === 'none');
    if (frame === null) return;
    expect(frame.sequence).toBe(1);
    const head = decodeFrame(frame.bytes, { layout: compute.layout, nowMs: clock.nowMs() });
    expect(head).toMatchObject({
      from: 0,
      to: 1,
      samples: steps * 16,
      publishedAtMs: clock.nowMs(),
      fingerprint: null,
    });
  });
});

test('peers start from the same bits, on shards that do not overlap', async () => {
  const [a, b] = [trainerOf(0), trainerOf(1)];
  expect(a.snapshot().values).toEqual(b.snapshot().values);
  expect(a.snapshot().values.some((value) => value !== 0)).toBe(true);
  expect(a.info()).toMatchObject({ backend: 'wasm', shardSamples: 300 });
  const [first] = await train(a, 0, 1);
  const [second] = await train(b, 1, 1);
  expect(first!.bytes).not.toEqual(second!.bytes);
});

test.each(['partial', 'dense'] as const)(
  '%s: trainers that absorb the frames of each other hold equal bits',
  async (strategy) => {
    const [a, b] = [trainerOf(0, { strategy }), trainerOf(1, { strategy })];
    const ofA: ArrivedFrame[] = [];
    const ofB: ArrivedFrame[] = [];
    for (let round = 0; round < 40; round++) {
      // B hears of A at once, A of B only every eighth round.
      const late = round % 8 === 0 ? ofB.splice(0) : [];
      const outputs = [
        await a.round(input({ arrived: late, members: 2 })),
        await b.round(input({ arrived: ofA.splice(0), members: 2 })),
      ];
      for (const { drifts } of outputs) expect(drifts).toEqual([]);
      ofA.push({ origin: originOf(0), bytes: outputs[0]!.frame!.bytes });
      ofB.push({ origin: originOf(1), bytes: outputs[1]!.frame!.bytes });
    }
    expect(a.snapshot().fingerprint).not.toBe(b.snapshot().fingerprint);
    expect([a.absorb(ofB), b.absorb(ofA)]).toEqual([[], []]);
    const [left, right] = [a.snapshot(), b.snapshot()];
    expect(left.values).toEqual(right.values);
    expect(left.fingerprint).toBe(right.fingerprint);
    expect([left.fingerprintHolds, right.fingerprintHolds]).toEqual([true, true]);
    expect(new Map(left.vector)).toEqual(
      new Map([
        [originOf(0), 40],
        [originOf(1), 40],
      ]),
    );
    expect(new Map(right.vector)).toEqual(new Map(left.vector));
  },
);

describe('drift', () => {
  test('every sixteenth frame claims the hash of all before it', async () => {
    const frames = await train(trainerOf(0), 0, 33);
    const claims = frames.map(
      ({ bytes }) => decodeFrame(bytes, { layout: compute.layout, nowMs: 0 }).fingerprint !== null,
    );
    expect(claims.flatMap((claims, i) => (claims ? [i + 1] : []))).toEqual([16, 32]);
  });

  test('a claim that was tampered with is reported', async () => {
    const frames = await train(trainerOf(0), 0, 16);
    const last = frames[15]!;
    const tampered = { ...last, bytes: edited(last.bytes, { fingerprint: [1, 2] }) };
    expect(trainerOf(1).absorb(frames)).toEqual([]);
    expect(trainerOf(1).absorb([...frames.slice(0, 15), tampered])).toEqual([{ origin: originOf(0), sequence: 16 }]);
  });

  test('an update that was tampered with is reported at the next claim', async () => {
    const frames = await train(trainerOf(0), 0, 16);
    const third = frames[2]!;
    const { magnitudes } = decodeFrame(third.bytes, { layout: compute.layout, nowMs: 0 });
    const bytes = edited(third.bytes, { magnitudes: magnitudes.map((magnitude) => magnitude + 1) });
    const trainer = trainerOf(1);
    const tampered = frames.with(2, { ...third, bytes });
    const { drifts } = await trainer.round(input({ arrived: tampered }));
    expect(drifts).toEqual([{ origin: originOf(0), sequence: 16 }]);
    // What was applied is what was added: the peer's own sum is sound.
    expect(trainer.snapshot().fingerprintHolds).toBe(true);
  });

  test.each([
    ['gap', [0, 2]],
    ['covered', [0, 0]],
  ])('frames out of order (%s) are REPLICA_DRIFTED', async (problem, order) => {
    const frames = await train(trainerOf(0), 0, 3);
    const arrived = order.map((at) => frames[at]!);
    const error = await failureOf(() => trainerOf(1).absorb(arrived), 'REPLICA_DRIFTED');
    expect(error.failure).toMatchObject({ origin: originOf(0), problem: expect.stringContaining(problem) });
    await failureOf(trainerOf(1).round(input({ arrived })), 'REPLICA_DRIFTED');
  });
});

test('what is pruned is not learnt; what is scored is what is shipped, within its budget', async () => {
  const manifest = testManifest({
    exchange: { density: 1 },
    compression: { enabled: true, density: 0.1, levels: 4 },
    target: { replicaBytes: 10_000 },
  });
  const trainer = trainerOf(0, {}, manifest);
  const start = trainer.snapshot().values;
  const late = 0.9 * manifest.limits.samples;
  for (let round = 0; round < 8; round++) await trainer.round(input({ swarmSamples: late }));
  const changed = trainer.snapshot().values.filter((value, i) => value !== start[i]);
  expect(changed.length).toBeGreaterThan(0.02 * start.length);
  expect(changed.length).toBeLessThan(0.15 * start.length);
  const { accuracy, replicaBytes } = await trainer.evaluate('whole', late);
  const file = await trainer.ship();
  expect(replicaBytes).toBe(file.length);
  expect(file.length).toBeLessThan(start.length / 5);
  const container = await readContainer('file', Readable.from([file]));
  const { whole } = evaluationSamples(dataset, 1, seededRandom(1));
  expect((await compute.evaluate(parametersOf(container), whole)).accuracy).toBeCloseTo(accuracy!, 6);
});

/** Of a trained replica, whose last score must be that of its file. */
async function shippedWith(compression: Partial<Manifest['compression']>) {
  const trainer = trainerOf(0, {}, testManifest({ compression }));
  await train(trainer, 0, 30);
  const { accuracy } = await trainer.evaluate('final', 0);
  const file = await trainer.ship();
  const { whole } = evaluationSamples(dataset, 1, seededRandom(1));
  const parameters = parametersOf(await readContainer('file', Readable.from([file])));
  expect((await compute.evaluate(parameters, whole)).accuracy).toBeCloseTo(accuracy!, 6);
  return { accuracy: accuracy!, bytes: file.length, state: trainer.checkpoint() };
}

test('where a loss is allowed, the file is as small as it lets it be, and the last score is that of the file', async () => {
  const whole = await shippedWith({});
  const small = await shippedWith({ enabled: true, goal: '3 points' });
  expect(small.bytes).toBeLessThan(whole.bytes / 8);
  expect(small.accuracy).toBeGreaterThan(whole.accuracy - 0.06);
});

test('a student learns to answer as the whole replica does, which stays as it was', async () => {
  const budget = { enabled: true, density: 0.03, levels: 4 };
  const whole = await shippedWith({});
  const hasty = await shippedWith({ ...budget, distillation: 1 });
  const student = await shippedWith({ ...budget, distillation: 300 });
  expect(student.bytes).toBeLessThan(whole.bytes / 50);
  expect(student.accuracy).toBeGreaterThan(Math.max(hasty.accuracy + 0.1, whole.accuracy - 0.06));
  expect(Buffer.compare(student.state, whole.state)).toBe(0);
});

test('a replica is shipped with how its samples were made, where their shape does not tell it', async () => {
  const names = Array.from({ length: 10 }, (_, digit) => `digit ${digit}`);
  const usage: Usage = { task: 'classification', preparation: picturePreparation([28, 28], names) };
  const manifest = testManifest();
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(1));
  const named = { ...dataset, preparation: usage.preparation };
  const init = { manifest, shard: 0, checkpoint: null, origin: originOf(0) };
  const shipped = (from: Dataset) => new Trainer({ compute, dataset: from, samples, clock }, init).ship();
  expect(await readContainer('file', Readable.from([shipped(named)]))).toMatchObject({ usage });
  expect(await readContainer('file', Readable.from([shipped(dataset)]))).not.toHaveProperty('usage');
});

test('an evaluation changes nothing', async () => {
  const trainer = trainerOf(0);
  await train(trainer, 0, 2);
  const before = trainer.checkpoint();
  const [standIn, whole] = [await trainer.evaluate('stand-in', 0), await trainer.evaluate('final', 0)];
  expect([standIn.whole, whole.whole]).toEqual([false, true]);
  expect([standIn.latentAccuracy === null, whole.latentAccuracy === null]).toEqual([true, false]);
  expect(await trainer.evaluate('stand-in', 0)).toEqual(standIn);
  expect(trainer.checkpoint()).toEqual(before);
});

test('an image that stands elsewhere than its head told is refused before anything is touched', async () => {
  const [source, trainer] = [trainerOf(0), trainerOf(1)];
  await train(source, 0, 3);
  await train(trainer, 1, 2);
  const { bytes, vector } = source.image();
  const own = trainer.snapshot();
  const adoption = { image: bytes, replay: [], givenUp: null };
  for (const told of [[], [[originOf(0), 2]], [...vector, [originOf(1), 2]]] as [string, number][][]) {
    const { failure } = await failureOf(() => trainer.adopt({ ...adoption, vector: told }), 'MESSAGE_INVALID');
    expect(failure).toMatchObject({ field: 'vector' });
    expect(trainer.snapshot()).toEqual(own);
  }
  trainer.adopt({ ...adoption, vector });
  expect(trainer.snapshot()).toEqual(source.snapshot());
});

test('who drops what is pending forgets its momentum, too', async () => {
  const source = trainerOf(0);
  await source.round(input());
  const former = { checkpoint: source.checkpoint(), origin: 'peer-0/00000000000000ff' };
  const restored = trainerOf(0, {}, undefined, former);
  const velocity = () => {
    const context = { start: trainerOf(0).snapshot().values, hashSeed: 5, optimiserSize: compute.layout.size };
    return decodeTrainerState(restored.checkpoint(), context).optimiser;
  };
  expect(velocity().some((value) => value !== 0)).toBe(true);
  // Published after the checkpoint: what it carries may be pending still.
  await source.round(input());
  const { bytes, vector } = source.image();
  restored.adopt({ image: bytes, vector, replay: [], givenUp: null });
  expect(velocity().every((value) => value === 0)).toBe(true);
});
