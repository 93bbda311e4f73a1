import { describe, expect, test } from 'vitest';
import type { ArrivedFrame } from '../../../peer/accumulator/update-frames.ts';
import { decodeFrame, encodeFrame } from '../../../protocols/updates/frame.ts';
import { failureOf } from '../../support/failures.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { clock, originOf } from '../../support/stepped-trainer.ts';
import { compute, trainerOf } from './trainers.ts';

function edited(bytes: Uint8Array, change: object): Uint8Array {
  return encodeFrame({ ...decodeFrame(bytes, { layout: compute.layout, nowMs: clock.nowMs() }), ...change });
}

describe.each(['partial', 'dense'] as const)('a trainer with the strategy %s', (strategy) => {
  test('lowers the loss and raises the accuracy of both the shared and the local weights', async () => {
    const trainer = await trainerOf(0, pinnedManifest({ exchange: { strategy, density: 0.2 } }));
    const before = await trainer.evaluate('final', 0);
    const losses: number[] = [];
    for (let round = 0; round < 80; round++) losses.push((await trainer.round()).loss);
    const mean = (part: number[]) => part.reduce((sum, loss) => sum + loss, 0) / part.length;
    expect(mean(losses.slice(-10))).toBeLessThan(0.6 * mean(losses.slice(0, 10)));
    const after = await trainer.evaluate('final', 0);
    expect(after.accuracy).toBeGreaterThan(before.accuracy! + 0.2);
    expect(after.latentAccuracy).toBeGreaterThan(before.latentAccuracy! + 0.2);
    expect(after.fingerprintHolds).toBe(true);
  });

  test('resumes from its checkpoint', async () => {
    const manifest = pinnedManifest({ exchange: { strategy } });
    const trainer = await trainerOf(0, manifest);
    await trainer.train(4);
    const former = { checkpoint: await trainer.checkpoint(), origin: 'peer-0/00000000000000ff' };
    const restored = await trainerOf(0, manifest, former);
    for (let round = 0; round < 5; round++) {
      expect((await restored.round()).loss).toBe((await trainer.round()).loss);
    }
  });
});

test('peers start from the same bits, on shards that do not overlap', async () => {
  const a = await trainerOf(0);
  const b = await trainerOf(1);
  expect((await a.host.sumState()).values).toEqual((await b.host.sumState()).values);
  expect((await a.host.sumState()).values.some((value) => value !== 0)).toBe(true);
  expect(a.traits.info).toMatchObject({ backend: 'wasm', shardSamples: 300 });
  const [first] = await a.train(1);
  const [second] = await b.train(1);
  expect(first!.bytes).not.toEqual(second!.bytes);
});

test.each(['partial', 'dense'] as const)(
  '%s: trainers that apply the frames of each other hold identical weights',
  async (strategy) => {
    const a = await trainerOf(0, pinnedManifest({ exchange: { strategy } }));
    const b = await trainerOf(1, pinnedManifest({ exchange: { strategy } }));
    const ofA: ArrivedFrame[] = [];
    const ofB: ArrivedFrame[] = [];
    for (let round = 0; round < 40; round++) {
      // B receives A's updates immediately, but A receives B's only every eighth round.
      const late = round % 8 === 0 ? ofB.splice(0) : [];
      expect([await a.host.absorb(late), await b.host.absorb(ofA.splice(0))]).toEqual([[], []]);
      ofA.push((await a.round()).frame);
      ofB.push((await b.round()).frame);
    }
    expect((await a.host.sumState()).fingerprint).not.toBe((await b.host.sumState()).fingerprint);
    expect([await a.host.absorb(ofB), await b.host.absorb(ofA)]).toEqual([[], []]);
    const left = await a.host.sumState();
    const right = await b.host.sumState();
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
  test('every sixteenth frame carries the hash of all earlier ones', async () => {
    const frames = await (await trainerOf(0)).train(33);
    const claims = frames.map(
      ({ bytes }) => decodeFrame(bytes, { layout: compute.layout, nowMs: 0 }).fingerprint !== null,
    );
    expect(claims.flatMap((claims, i) => (claims ? [i + 1] : []))).toEqual([16, 32]);
  });

  test('a tampered hash is reported', async () => {
    const frames = await (await trainerOf(0)).train(16);
    const last = frames[15]!;
    const tampered = { ...last, bytes: edited(last.bytes, { fingerprint: [1, 2] }) };
    expect(await (await trainerOf(1)).host.absorb(frames)).toEqual([]);
    expect(await (await trainerOf(1)).host.absorb([...frames.slice(0, 15), tampered])).toEqual([
      { origin: originOf(0), sequence: 16 },
    ]);
  });

  test('a tampered update is reported at the next hash', async () => {
    const frames = await (await trainerOf(0)).train(16);
    const third = frames[2]!;
    const { magnitudes } = decodeFrame(third.bytes, { layout: compute.layout, nowMs: 0 });
    const bytes = edited(third.bytes, { magnitudes: magnitudes.map((magnitude) => magnitude + 1) });
    const trainer = await trainerOf(1);
    const tampered = frames.with(2, { ...third, bytes });
    const drifts = await trainer.host.absorb(tampered);
    expect(drifts).toEqual([{ origin: originOf(0), sequence: 16 }]);
    // The peer's own sum is still consistent with the updates that it applied.
    expect((await trainer.host.sumState()).fingerprintHolds).toBe(true);
  });

  test.each([
    ['gap', [0, 2]],
    ['covered', [0, 0]],
  ])('frames out of order (%s) are REPLICA_DRIFTED', async (problem, order) => {
    const frames = await (await trainerOf(0)).train(3);
    const arrived = order.map((at) => frames[at]!);
    const error = await failureOf((await trainerOf(1)).host.absorb(arrived), 'REPLICA_DRIFTED');
    expect(error.failure).toMatchObject({ origin: originOf(0), problem: expect.stringContaining(problem) });
  });
});

test('an evaluation changes nothing', async () => {
  const trainer = await trainerOf(0);
  await trainer.train(2);
  const before = await trainer.checkpoint();
  const subset = await trainer.evaluate('subset', 0);
  const whole = await trainer.evaluate('final', 0);
  expect([subset.whole, whole.whole]).toEqual([false, true]);
  expect([subset.latentAccuracy === null, whole.latentAccuracy === null]).toEqual([true, false]);
  expect(await trainer.evaluate('subset', 0)).toEqual(subset);
  expect(await trainer.checkpoint()).toEqual(before);
});

test('a snapshot that does not match its header is rejected before any state changes', async () => {
  const source = await trainerOf(0);
  const trainer = await trainerOf(1);
  await source.train(3);
  await trainer.train(2);
  const { bytes, vector } = await source.host.snapshot();
  const own = await trainer.host.sumState();
  const adoption = { snapshot: bytes, replay: [], abandoned: null };
  for (const told of [[], [[originOf(0), 2]], [...vector, [originOf(1), 2]]] as [string, number][][]) {
    const { failure } = await failureOf(trainer.host.adopt({ ...adoption, vector: told }), 'MESSAGE_INVALID');
    expect(failure).toMatchObject({ field: 'vector' });
    expect(await trainer.host.sumState()).toEqual(own);
  }
  await trainer.host.adopt({ ...adoption, vector });
  expect(await trainer.host.sumState()).toEqual(await source.host.sumState());
});
