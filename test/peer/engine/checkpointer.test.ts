import { expect, test } from 'vitest';
import type { AccumulatorHost, AccumulatorInfo } from '../../../peer/accumulator/accumulator-host.ts';
import { Checkpointer } from '../../../peer/engine/checkpointer.ts';
import { EventReporter } from '../../../peer/events/event-reporter.ts';
import { Members } from '../../../peer/membership/members.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import { Counters } from '../../../peer/progress/counters.ts';
import { SwarmClock } from '../../../peer/progress/swarm-clock.ts';
import { MAX_INCARNATIONS } from '../../../protocols/updates/constants.ts';
import { ReplicatedSum } from '../../../src/sum/replicated-sum.ts';
import { sleep } from '../../../src/system/clock.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { checkpointHead, checkpointOf } from '../../support/checkpoints.ts';

const SAVE_MS = 500;

function checkpointsOf(clock: VirtualClock, kept: Uint8Array | null = null, vector: AccumulatorInfo['vector'] = []) {
  const saved: number[] = [];
  const save = async () => {
    await sleep(clock, SAVE_MS);
    return saved.push(clock.nowMs());
  };
  const checkpoints = new Checkpointer(
    {
      clock,
      accumulator: {
        start: async () => ({ backend: 'cpu', shardSamples: 1, testSamples: 1, dataDigest: 'ab', vector }),
        checkpoint: async () => new Uint8Array(8),
      } as unknown as AccumulatorHost,
      store: { place: 'a slow disk', load: async () => kept, save },
      swarm: new SwarmClock(new Members(clock, () => {}), 1_000),
      counters: new Counters(),
      data: { save: () => undefined, restore() {} },
      absences: { save: () => ({ skew: null, missedSteps: [] }), restore() {} },
      reporter: new EventReporter(clock, { self: 'a', emit: () => {} }),
    },
    {
      run: { describe: () => checkpointHead.run, requireSame: () => {} },
      peer: 'a',
      shard: new OwnShard(0),
      parameters: 2,
      everyMs: 1_000,
    },
  );
  return { checkpoints, saved };
}

test('a checkpoint is created when due and written in the background, and the write can be awaited', async () => {
  const clock = new VirtualClock();
  const { checkpoints, saved } = checkpointsOf(clock);
  await clock.run(
    (async () => {
      await checkpoints.saveIfDue();
      await checkpoints.written();
      expect(saved).toEqual([]);
      await sleep(clock, 1_000);
      await checkpoints.saveIfDue();
      expect(saved).toEqual([]);
      await checkpoints.written();
      expect(saved).toEqual([1_500]);
    })(),
  );
});

test('a forced checkpoint waits for the previous write, and resolves once it is written', async () => {
  const clock = new VirtualClock();
  const { checkpoints, saved } = checkpointsOf(clock);
  await clock.run(
    (async () => {
      await sleep(clock, 1_000);
      await checkpoints.saveIfDue();
      await checkpoints.saveNow();
      expect(saved).toEqual([1_500, 2_000]);
    })(),
  );
});

test('a checkpoint of other data is refused, and one from before data had a digest is not', async () => {
  const zeros = new Int32Array(2);
  const start = async (dataDigest: string | undefined) => {
    const kept = checkpointOf(new ReplicatedSum(zeros, 1).snapshot(), zeros, {
      ...checkpointHead,
      shard: 0,
      dataDigest,
    });
    const { checkpoints } = checkpointsOf(new VirtualClock(), kept);
    await checkpoints.load();
    return checkpoints.startAccumulator();
  };
  await start('ab');
  await start(undefined);
  await expect(start('cd')).rejects.toThrow('was written for other data');
});

test('a peer refuses to resume after MAX_INCARNATIONS processes have published under its name', async () => {
  const zeros = new Int32Array(2);
  const kept = checkpointOf(new ReplicatedSum(zeros, 1).snapshot(), zeros, { ...checkpointHead, shard: 0 });
  const vectorOf = (own: number) => [
    ['b/0000000000000000', 1] as const,
    ...Array.from({ length: own }, (_, n) => [`a/${String(n).padStart(16, '0')}`, 1] as const),
  ];
  const start = async (own: number) => {
    const { checkpoints } = checkpointsOf(new VirtualClock(), kept, vectorOf(own));
    await checkpoints.load();
    return checkpoints.startAccumulator();
  };
  expect((await start(MAX_INCARNATIONS - 1)).vector).toHaveLength(MAX_INCARNATIONS);
  await expect(start(MAX_INCARNATIONS)).rejects.toMatchObject({
    failure: { code: 'STATE_UNUSABLE', path: 'a slow disk', problem: expect.stringContaining(`${MAX_INCARNATIONS}`) },
  });
});
