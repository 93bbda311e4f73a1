import { describe, expect, test } from 'vitest';
import type { ArrivedFrame } from '../../../peer/replica/replica-host.ts';
import { strategyOf } from '../../../peer/strategies/registry.ts';
import { decodeFrame, encodeFrame } from '../../../protocols/updates/frame.ts';
import { checkpointHead, savedStateOf } from '../../support/checkpoints.ts';
import { failureOf } from '../../support/failures.ts';
import { clock, compute, input, originOf, train, trainerOf } from './trainers.ts';

function edited(bytes: Uint8Array, change: object): Uint8Array {
  return encodeFrame({ ...decodeFrame(bytes, { layout: compute.layout, nowMs: clock.nowMs() }), ...change });
}

describe.each(['partial', 'dense', 'none'] as const)('a trainer with the strategy %s', (strategy) => {
  test('lowers the loss and raises the accuracy of both the shared and the local weights', async () => {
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

  test('resumes from its checkpoint', async () => {
    const trainer = trainerOf(0, { strategy, lookahead: 1 });
    for (let round = 0; round < 5; round++) await trainer.round(input());
    const former = { checkpoint: trainer.checkpoint(checkpointHead), origin: 'peer-0/00000000000000ff' };
    const restored = trainerOf(0, { strategy, lookahead: 1 }, undefined, former);
    for (let round = 0; round < 5; round++) {
      expect((await restored.round(input())).loss).toBe((await trainer.round(input())).loss);
    }
  });

  test('scales its steps by the number of peers if they are added up', async () => {
    const { addsUp, isShared } = strategyOf({ strategy });
    const stateAfter = async (members: number, contribution: 'mean' | 'sum') => {
      const trainer = trainerOf(0, { strategy, contribution });
      await trainer.round(input({ members, setting: { localSteps: 1, partitions: 4, density: 1 } }));
      return trainer.sumState().fingerprint;
    };
    const alone = await stateAfter(1, 'mean');
    expect(await stateAfter(4, 'sum')).toBe(alone);
    expect((await stateAfter(4, 'mean')) === alone).toBe(!(addsUp ?? isShared));
  });

  test('reports its counters', async () => {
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
  const a = trainerOf(0);
  const b = trainerOf(1);
  expect(a.sumState().values).toEqual(b.sumState().values);
  expect(a.sumState().values.some((value) => value !== 0)).toBe(true);
  expect(a.info()).toMatchObject({ backend: 'wasm', shardSamples: 300 });
  const [first] = await train(a, 0, 1);
  const [second] = await train(b, 1, 1);
  expect(first!.bytes).not.toEqual(second!.bytes);
});

test.each(['partial', 'dense'] as const)(
  '%s: trainers that apply the frames of each other hold identical weights',
  async (strategy) => {
    const a = trainerOf(0, { strategy });
    const b = trainerOf(1, { strategy });
    const ofA: ArrivedFrame[] = [];
    const ofB: ArrivedFrame[] = [];
    for (let round = 0; round < 40; round++) {
      // B receives A's updates immediately, but A receives B's only every eighth round.
      const late = round % 8 === 0 ? ofB.splice(0) : [];
      const outputs = [
        await a.round(input({ arrived: late, members: 2 })),
        await b.round(input({ arrived: ofA.splice(0), members: 2 })),
      ];
      for (const { drifts } of outputs) expect(drifts).toEqual([]);
      ofA.push({ origin: originOf(0), bytes: outputs[0]!.frame!.bytes });
      ofB.push({ origin: originOf(1), bytes: outputs[1]!.frame!.bytes });
    }
    expect(a.sumState().fingerprint).not.toBe(b.sumState().fingerprint);
    expect([a.absorb(ofB), b.absorb(ofA)]).toEqual([[], []]);
    const left = a.sumState();
    const right = b.sumState();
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
    const frames = await train(trainerOf(0), 0, 33);
    const claims = frames.map(
      ({ bytes }) => decodeFrame(bytes, { layout: compute.layout, nowMs: 0 }).fingerprint !== null,
    );
    expect(claims.flatMap((claims, i) => (claims ? [i + 1] : []))).toEqual([16, 32]);
  });

  test('a tampered hash is reported', async () => {
    const frames = await train(trainerOf(0), 0, 16);
    const last = frames[15]!;
    const tampered = { ...last, bytes: edited(last.bytes, { fingerprint: [1, 2] }) };
    expect(trainerOf(1).absorb(frames)).toEqual([]);
    expect(trainerOf(1).absorb([...frames.slice(0, 15), tampered])).toEqual([{ origin: originOf(0), sequence: 16 }]);
  });

  test('a tampered update is reported at the next hash', async () => {
    const frames = await train(trainerOf(0), 0, 16);
    const third = frames[2]!;
    const { magnitudes } = decodeFrame(third.bytes, { layout: compute.layout, nowMs: 0 });
    const bytes = edited(third.bytes, { magnitudes: magnitudes.map((magnitude) => magnitude + 1) });
    const trainer = trainerOf(1);
    const tampered = frames.with(2, { ...third, bytes });
    const { drifts } = await trainer.round(input({ arrived: tampered }));
    expect(drifts).toEqual([{ origin: originOf(0), sequence: 16 }]);
    // The peer's own sum is still consistent with the updates that it applied.
    expect(trainer.sumState().fingerprintHolds).toBe(true);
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

test('an evaluation changes nothing', async () => {
  const trainer = trainerOf(0);
  await train(trainer, 0, 2);
  const before = trainer.checkpoint(checkpointHead);
  const subset = await trainer.evaluate('subset', 0);
  const whole = await trainer.evaluate('final', 0);
  expect([subset.whole, whole.whole]).toEqual([false, true]);
  expect([subset.latentAccuracy === null, whole.latentAccuracy === null]).toEqual([true, false]);
  expect(await trainer.evaluate('subset', 0)).toEqual(subset);
  expect(trainer.checkpoint(checkpointHead)).toEqual(before);
});

test('a snapshot that does not match its header is rejected before any state changes', async () => {
  const source = trainerOf(0);
  const trainer = trainerOf(1);
  await train(source, 0, 3);
  await train(trainer, 1, 2);
  const { bytes, vector } = source.snapshot();
  const own = trainer.sumState();
  const adoption = { snapshot: bytes, replay: [], abandoned: null };
  for (const told of [[], [[originOf(0), 2]], [...vector, [originOf(1), 2]]] as [string, number][][]) {
    const { failure } = await failureOf(() => trainer.adopt({ ...adoption, vector: told }), 'MESSAGE_INVALID');
    expect(failure).toMatchObject({ field: 'vector' });
    expect(trainer.sumState()).toEqual(own);
  }
  trainer.adopt({ ...adoption, vector });
  expect(trainer.sumState()).toEqual(source.sumState());
});

test('discarding the residual also resets the momentum', async () => {
  const source = trainerOf(0);
  await source.round(input());
  const former = { checkpoint: source.checkpoint(checkpointHead), origin: 'peer-0/00000000000000ff' };
  const restored = trainerOf(0, {}, undefined, former);
  const velocity = () => savedStateOf(restored).optimizer;
  expect(velocity().some((value) => value !== 0)).toBe(true);
  // This update is published after the checkpoint, so its values may still be in the checkpoint's residual.
  await source.round(input());
  const { bytes, vector } = source.snapshot();
  restored.adopt({ snapshot: bytes, vector, replay: [], abandoned: null });
  expect(velocity().every((value) => value === 0)).toBe(true);
});
