/** @module-tag slow */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { afterEach, describe, expect, test } from 'vitest';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import type { VirtualMachine } from '../../../runner/simulator/virtual-machine.ts';
import { inlineTrainers, onVirtualTime } from '../../../runner/simulator/virtual-trainers.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import { createCompute } from '../../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SteppedTrainer } from '../../support/stepped-trainer.ts';

type ThreadModule = typeof import('../../../trainer/learner/threads/learner-threads.ts');

/** A worker thread runs plain JavaScript, so the threaded host is tested from the build output. */
const built = new URL('../../../dist/trainer/learner/threads/learner-threads.js', import.meta.url);
const manifest = pinnedManifest();
const compute = await createCompute({ topology: manifest.model.topology, backend: manifest.backend });
const dataset = digitsDataset({ seed: manifest.seed, train: manifest.data.train!, test: manifest.data.test! });
const samples = evaluationSamples(dataset, manifest.evaluation.samples, seededRandom(manifest.seed).fork('evaluation'));
const setup = trainerSetupOf({ compute, dataset, samples }, manifest);

function trainerIn(threads: InstanceType<ThreadModule['LearnerThreads']>, shard: number) {
  return SteppedTrainer.start(setup, { shard, send: threads.add(new OwnShard(shard)).send });
}

/** Five rounds and an evaluation. */
async function rehearse(starting: Promise<SteppedTrainer>) {
  const trainer = await starting;
  const losses: number[] = [];
  for (let round = 0; round < 5; round++) losses.push((await trainer.round()).loss);
  const { accuracy, latentAccuracy } = await trainer.evaluate('final', 0);
  return { info: trainer.traits.info, losses, accuracy, latentAccuracy, sumState: await trainer.host.sumState() };
}

test('steps and evaluations take their simulated duration on the virtual clock', async () => {
  const clock = new VirtualClock();
  const machine = { slowness: 1, stepsMs: (count: number) => 7 * count, evaluationMs: () => 100 } as VirtualMachine;
  const send = onVirtualTime(() => inlineTrainers(() => setup).createLearner(0, clock), clock, machine);
  const trainer = await clock.run(SteppedTrainer.start(setup, { send }));
  await clock.run(trainer.round());
  expect(clock.nowMs()).toBe(14);
  const { tookMs } = await clock.run(trainer.evaluate('subset', 0));
  expect([tookMs, clock.nowMs()]).toEqual([100, 114]);
});

describe.skipIf(!existsSync(built))('in a thread (built by npm run build)', () => {
  const threads: InstanceType<ThreadModule['LearnerThreads']>[] = [];
  const learnerThreads = async (data = manifest.data, count = 1) => {
    const { LearnerThreads }: ThreadModule = await import(built.href);
    const folders = { cacheFolder: 'nowhere', tensorflowFolder: 'nowhere' };
    const init = { manifest: { ...manifest, data }, isShared: true, kernelThreads: 1, modelFolder: null, ...folders };
    const thread = new LearnerThreads(init, count);
    threads.push(thread);
    return thread;
  };
  afterEach(() => Promise.all(threads.splice(0).map((thread) => thread.stop())));

  test('a learner computes the same bits as inline', async () => {
    const inline = await rehearse(SteppedTrainer.start(setup, { shard: 1 }));
    expect(await rehearse(trainerIn(await learnerThreads(), 1))).toEqual(inline);
  });

  test('learners that share a thread train as they would alone, in any order of calls', async () => {
    const alone = await Promise.all([0, 1].map(async (shard) => rehearse(trainerIn(await learnerThreads(), shard))));
    const thread = await learnerThreads();
    expect(await Promise.all([0, 1].map((shard) => rehearse(trainerIn(thread, shard))))).toEqual(alone);
    expect(alone[0]!.losses).not.toEqual(alone[1]!.losses);
  });

  test('learners in separate threads compute concurrently', async () => {
    const threads = await learnerThreads(manifest.data, 2);
    const trainers = await Promise.all([0, 1].map((shard) => trainerIn(threads, shard)));
    // The first gradient of a thread takes much longer.
    await Promise.all(trainers.map((trainer) => trainer.round()));
    // The calls are sent at once, so a single thread would answer them in order.
    const { send } = threads.add(new OwnShard(0));
    await send({ method: 'start', argument: null });
    const argument = () => ({ shared: { sum: setup.start.slice(), offset: null }, scope: 'final', swarmSamples: 0 });
    const many = Array.from({ length: 200 }, () => send({ method: 'evaluate', argument: argument() }));
    const one = trainers[1]!.round().then(() => 'the second');
    expect(await Promise.race([Promise.all(many).then(() => 'the first'), one])).toBe('the second');
    await Promise.all(many);
  });

  if (process.platform === 'linux')
    test('the thread runs at a lower priority than its parent', async () => {
      const priorities = async () => {
        const stats = readdirSync('/proc/self/task').map((thread) =>
          readFileSync(`/proc/self/task/${thread}/stat`, 'utf8'),
        );
        return stats.map((stat) => Number(stat.slice(stat.lastIndexOf(')')).split(' ')[17]));
      };
      const before = await priorities();
      expect(Math.max(...before)).toBe(getPriority());
      await trainerIn(await learnerThreads(), 0);
      expect(Math.max(...(await priorities()))).toBeGreaterThan(getPriority());
    });

  test('busy learners take turns', async () => {
    const thread = await learnerThreads();
    const trainers = await Promise.all([0, 1].map((shard) => trainerIn(thread, shard)));
    const turns: number[] = [];
    const goOn = async (trainer: SteppedTrainer, index: number) => {
      for (let round = 0; round < 4; round++) {
        await trainer.round();
        turns.push(index);
      }
    };
    await Promise.all(trainers.map(goOn));
    expect(turns).toEqual([0, 1, 0, 1, 0, 1, 0, 1]);
  });

  test('errors keep their code and fields across threads', async () => {
    const thread = await learnerThreads({ ...manifest.data, kind: 'mnist', path: 'no-such-folder' });
    // The error's class comes from the built module, so compare its `failure` field.
    const { failure } = (await trainerIn(thread, 1).catch((error: unknown) => error)) as { failure: { code: string } };
    expect(failure).toMatchObject({ code: 'DATA_MISSING', path: expect.stringContaining('no-such-folder') });
  });

  test('rejects pending and later calls after stop', async () => {
    const thread = await learnerThreads();
    const starting = expect(trainerIn(thread, 1)).rejects.toThrow(/stopped/);
    await thread.stop();
    await starting;
    await expect(trainerIn(thread, 0)).rejects.toThrow(/stopped/);
  });
});
