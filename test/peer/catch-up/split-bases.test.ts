import { expect, test } from 'vitest';
import { Accumulator } from '../../../peer/accumulator/vectors/accumulator.ts';
import { SplitBase } from '../../../peer/accumulator/vectors/split-base.ts';
import { KEEP_BASE_MS, SAME_SPLIT_MS, SplitBases } from '../../../peer/catch-up/split-bases.ts';
import type { Member } from '../../../peer/membership/member.ts';
import type { Delta } from '../../../src/sum/delta.ts';
import { Identity } from '../../../src/sum/identity.ts';
import type { OriginKey } from '../../../src/sum/origin.ts';
import { UpdateLog } from '../../../src/sum/update-log.ts';
import { VersionVector } from '../../../src/sum/version-vector.ts';
import { stateError } from '../../../src/support/errors.ts';
import { MemorySpool } from '../../../src/support/memory-spool.ts';
import { runAtOnce } from '../../../src/support/sliced-task.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';

const origin: OriginKey = 'own/0000000000000001';
const accumulatorOf = (...start: number[]) => new Accumulator(Int32Array.from(start), { unit: 1, origin, hashSeed: 1 });
const dense = (...values: number[]): Delta => ({ positions: null, offset: 0, values: Int32Array.from(values) });

test('a merge keeps what one side has changed, and the larger of two like changes', () => {
  const accumulator = accumulatorOf(10, 10, 10, 10, 10, 10, 2 ** 31 - 1);
  const base = runAtOnce(SplitBase.copy(accumulator, new MemorySpool(), []));
  accumulator.sum.apply({ origin, from: 0, to: 1, delta: dense(8, 0, 8, 2, -8, -8, 4) });
  base.merge(0, Int32Array.of(10, 16, 16, 16, 16, 4, 2 ** 31 - 1), 0.5);
  expect([...accumulator.residual]).toEqual([4, 0, 1, 0, -4, -1, 2]);
});

test('a base that was copied late is rewound by the updates that the other side lacks', () => {
  const accumulator = accumulatorOf(0, 0, 0, 0);
  const deltas = [dense(1, 1, 1, 1), { positions: Uint32Array.of(1, 3), offset: 0, values: Int32Array.of(5, 7) }];
  const logged = deltas.map((delta, from) => ({ origin, from, to: from + 1, delta, bytes: Uint8Array.of(from) }));
  for (const update of logged) accumulator.sum.apply(update);
  const base = runAtOnce(SplitBase.copy(accumulator, new MemorySpool(), logged));
  const theirs = new VersionVector([[origin, 1]]);
  expect(base.distance(accumulator.sum.vector, theirs)).toBe(0);
  runAtOnce(base.rewind(theirs, ({ bytes }) => deltas[bytes[0]!]!));
  base.merge(0, Int32Array.of(1, 1, 1, 1), 1);
  expect([...accumulator.residual]).toEqual([0, 5, 0, 7]);
});

/** A peer that publishes an update and checks its members every second. */
function peerOf(createSpool = () => new MemorySpool()) {
  const clock = new VirtualClock();
  const accumulator = accumulatorOf(0);
  const arrived = accumulator.sum.vector;
  const warnings: unknown[] = [];
  const bases = new SplitBases({
    clock,
    accumulator: { copyBase: async (logged) => runAtOnce(SplitBase.copy(accumulator, createSpool(), logged)) },
    identity: new Identity('own', () => 1n),
    members: { get: () => ({ live: false, status: {} }) as Member },
    log: new UpdateLog(0),
    arrived,
    reporter: { warnOfFailure: (error) => warnings.push(error) },
  });
  const train = async (ms: number, ...unreachable: string[]) => {
    for (let atMs = 0; atMs < ms; atMs += 1_000) {
      bases.check(unreachable);
      accumulator.publish(dense(1));
      await sleep(clock, 1_000);
    }
    return arrived.total();
  };
  const baseFor = (common: number) =>
    bases.nearest(new VersionVector([[origin, common]]), arrived.total() - common)?.vector.total() ?? null;
  return { run: (body: () => Promise<void>) => clock.run(body(), 3_600_000), train, baseFor, warnings };
}

test('a split has its own base even if another peer is lost for good, until some time after it has healed', () => {
  const { run, train, baseFor } = peerOf();
  const [gone, first, second] = ['gone', 'first', 'second'];
  return run(async () => {
    const began = await train(2 * KEEP_BASE_MS, gone);
    await train(SAME_SPLIT_MS / 2, gone, first);
    await train(SAME_SPLIT_MS, gone, first, second);
    await train(KEEP_BASE_MS / 2, gone);
    expect([baseFor(0), baseFor(began)]).toEqual([0, began]);
    await train(KEEP_BASE_MS, gone);
    expect([baseFor(0), baseFor(began)]).toEqual([0, null]);
  });
});

test('a peer without room for a base warns once, and goes on', () => {
  const { run, train, baseFor, warnings } = peerOf(() => {
    throw stateError('/tmp', 'is full', 'make room');
  });
  return run(async () => {
    await train(2 * SAME_SPLIT_MS, 'lost');
    expect([baseFor(0), warnings.length]).toEqual([null, 1]);
  });
});
