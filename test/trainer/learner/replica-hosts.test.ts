/** @module-tag slow */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { afterEach, describe, expect, test } from 'vitest';
import type { LearnerHost, RoundInput } from '../../../peer/learner/learner-host.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import { strategyOf } from '../../../peer/strategies/registry.ts';
import { VirtualReplica } from '../../../runner/simulator/virtual-replica.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/support/virtual-clock.ts';
import { createCompute } from '../../../trainer/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import { createTrainerRunner } from '../../../trainer/learner/trainer.ts';
import { failureOf } from '../../support/failures.ts';
import { testManifest } from '../../support/manifest.ts';

type ThreadModule = typeof import('../../../trainer/learner/threads/replica-threads.ts');

/** A worker thread runs plain JavaScript, so the threaded host is tested from the build output. */
const built = new URL('../../../dist/trainer/learner/threads/replica-threads.js', import.meta.url);
const manifest = testManifest();
const origin = 'a/0000000000000001';
const setting = strategyOf(manifest.exchange).settings(swarmConfigOf(manifest))(0);
const input: RoundInput = { arrived: [], members: 2, swarmSamples: 0, ownSamples: 0, delayRounds: 1, setting };

async function inlineReplica(clock = new VirtualClock()): Promise<VirtualReplica> {
  const compute = await createCompute({ topology: manifest.model.topology, backend: manifest.backend });
  const dataset = digitsDataset({ seed: manifest.seed, train: manifest.data.train!, test: manifest.data.test! });
  const random = seededRandom(manifest.seed).fork('evaluation');
  const samples = evaluationSamples(dataset, manifest.evaluation.samples, random);
  const components = { compute, dataset, samples, clock };
  const init = { manifest, shard: 1, origin };
  return new VirtualReplica((checkpoint) => createTrainerRunner(components, { ...init, checkpoint }), {
    clock,
    machine: { stepsMs: (count) => 7 * count, evaluationMs: () => 100 },
  });
}

/** Five rounds and an evaluation. */
async function rehearse(host: LearnerHost) {
  const info = await host.start(null);
  const losses: number[] = [];
  for (let round = 0; round < 5; round++) losses.push((await host.round(input)).loss);
  const { accuracy, latentAccuracy } = await host.evaluate('final', 0);
  const sumState = await host.sumState();
  await host.stop();
  return { info, losses, accuracy, latentAccuracy, sumState };
}

test('inline rounds and evaluations take their simulated duration on the virtual clock', async () => {
  const clock = new VirtualClock();
  const host = await inlineReplica(clock);
  await host.start(null);
  const { computeMs } = await clock.run(host.round(input));
  expect([computeMs, clock.nowMs()]).toEqual([14, 14]);
  const { tookMs } = await clock.run(host.evaluate('subset', 0));
  expect([tookMs, clock.nowMs()]).toEqual([100, 114]);
  await clock.run(host.absorb([]));
  expect(clock.nowMs()).toBe(114);
});

describe.skipIf(!existsSync(built))('in a thread (built by npm run build)', () => {
  const threads: InstanceType<ThreadModule['ReplicaThreads']>[] = [];
  const replicaThread = async (data = manifest.data, count = 1) => {
    const { ReplicaThreads }: ThreadModule = await import(built.href);
    const folders = { cacheFolder: 'nowhere', tensorflowFolder: 'nowhere' };
    const init = { manifest: { ...manifest, data }, isShared: true, kernelThreads: 1, modelFolder: null, ...folders };
    const thread = new ReplicaThreads(init, count);
    threads.push(thread);
    return thread;
  };
  afterEach(() => Promise.all(threads.splice(0).map((thread) => thread.stop())));

  test('a replica computes the same bits as inline', async () => {
    const clock = new VirtualClock();
    const inline = await clock.run(rehearse(await inlineReplica(clock)));
    expect(await rehearse((await replicaThread()).host({ shard: new OwnShard(1), origin }))).toEqual(inline);
  });

  test('replicas that share a thread train as they would alone, in any order of calls', async () => {
    const alone = await Promise.all(
      [0, 1].map(async (shard) => rehearse((await replicaThread()).host({ shard: new OwnShard(shard), origin }))),
    );
    const thread = await replicaThread();
    expect(
      await Promise.all([0, 1].map((shard) => rehearse(thread.host({ shard: new OwnShard(shard), origin })))),
    ).toEqual(alone);
    expect(alone[0]!.losses).not.toEqual(alone[1]!.losses);
  });

  test('replicas in separate threads compute concurrently', async () => {
    const threads = await replicaThread(manifest.data, 2);
    const hosts = [0, 1].map((shard) => threads.host({ shard: new OwnShard(shard), origin }));
    await Promise.all(hosts.map((host) => host.start(null)));
    // The first gradient of a thread takes much longer.
    await Promise.all(hosts.map((host) => host.round(input)));
    // A single thread would respond in the order of the calls.
    const many = Array.from({ length: 200 }, () => hosts[0]!.evaluate('final', 0));
    const one = hosts[1]!.round(input).then(() => 'the second');
    expect(await Promise.race([Promise.all(many).then(() => 'the first'), one])).toBe('the second');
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
      await (await replicaThread()).host({ shard: new OwnShard(0), origin }).start(null);
      expect(Math.max(...(await priorities()))).toBeGreaterThan(getPriority());
    });

  test('stopping one replica does not affect the others in its thread', async () => {
    const thread = await replicaThread();
    const [first, second] = [0, 1].map((shard) => thread.host({ shard: new OwnShard(shard), origin }));
    await Promise.all([first!.start(null), second!.start(null)]);
    await first!.stop();
    await expect(first!.round(input)).rejects.toThrow(/stopped/);
    expect((await second!.round(input)).samples).toBeGreaterThan(0);
  });

  test('busy replicas take turns', async () => {
    const thread = await replicaThread();
    const hosts = [0, 1].map((shard) => thread.host({ shard: new OwnShard(shard), origin }));
    await Promise.all(hosts.map((host) => host.start(null)));
    const turns: number[] = [];
    const goOn = async (host: LearnerHost, index: number) => {
      for (let round = 0; round < 4; round++) {
        await host.round(input);
        turns.push(index);
      }
    };
    await Promise.all(hosts.map(goOn));
    expect(turns).toEqual([0, 1, 0, 1, 0, 1, 0, 1]);
  });

  test('errors keep their code and fields across threads', async () => {
    const thread = await replicaThread({ ...manifest.data, kind: 'mnist', path: 'no-such-folder' });
    const host = thread.host({ shard: new OwnShard(1), origin });
    // The error's class comes from the built module, so compare its `failure` field.
    const { failure } = (await host.start(null).catch((error: unknown) => error)) as { failure: { code: string } };
    expect(failure).toMatchObject({ code: 'DATA_MISSING', path: expect.stringContaining('no-such-folder') });
  });

  test('rejects calls before start, and pending calls after stop', async () => {
    const thread = await replicaThread();
    const host = thread.host({ shard: new OwnShard(1), origin });
    await expect(host.round(input)).rejects.toThrow(/not been started/);
    const starting = host.start(null);
    await thread.stop();
    await expect(starting).rejects.toThrow(/stopped/);
    await expect(host.sumState()).rejects.toThrow(/stopped/);
  });
});

test('rejects out-of-order frames, as the inline host does', async () => {
  const clock = new VirtualClock();
  const host = await inlineReplica(clock);
  await host.start(null);
  const { frame } = await clock.run(host.round(input));
  await failureOf(host.absorb([{ origin, bytes: frame!.bytes }]), 'REPLICA_DRIFTED');
});
