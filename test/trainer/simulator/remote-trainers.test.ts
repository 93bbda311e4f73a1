/** @module-tag slow */
import { existsSync } from 'node:fs';
import { afterEach, describe, expect, test } from 'vitest';
import { runVirtualPeers, type VirtualSwarmResult } from '../../../runner/simulator/virtual-swarm.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../../trainer/learner/swarm-config-of.ts';
import type { RemoteTrainers } from '../../../trainer/simulator/remote-trainers.ts';
import { fourPeers, prepared, samplesOf } from '../../simulation/small-swarm.ts';
import { testManifest } from '../../support/manifest.ts';
import { runVirtualSwarm } from '../../support/trainer-swarm.ts';

/** Worker threads need plain JavaScript, so the test uses the built file. */
const built = new URL('../../../dist/trainer/simulator/remote-trainers.js', import.meta.url);

const started: RemoteTrainers[] = [];
afterEach(() => Promise.all(started.splice(0).map((trainers) => trainers.stop())));

async function remoteTrainers(): Promise<RemoteTrainers> {
  const module: typeof import('../../../trainer/simulator/remote-trainers.ts') = await import(built.href);
  const trainers = new module.RemoteTrainers();
  started.push(trainers);
  return trainers;
}

/** All results of a run, in a form that gives readable diffs. */
const tracesOf = ({ events, reports, survivors, replicas }: VirtualSwarmResult) => ({
  events: events.map((event) => JSON.stringify(event)),
  reports,
  survivors,
  replicas: replicas.map(({ buffer }) => Buffer.from(buffer).toString('base64')),
});

describe.skipIf(!existsSync(built))('trainers in a thread (built by npm run build)', () => {
  test.each([fourPeers.exchange, { budgetBytesPerSecond: 50_000 }])(
    'give byte-identical results to a single thread with the exchange %j, including a crash and a restart',
    async (exchange) => {
      const { manifest, compute } = await prepared({
        ...fourPeers,
        name: 'distant',
        exchange,
        data: { kind: 'digits', train: 1_000, test: 500 },
        evaluation: { everySamples: 4_000, samples: 200 },
        limits: { samples: samplesOf(120) },
      });
      const init = {
        manifest,
        link: { latencyMs: 5, jitterMs: 20 },
        model: { stepMs: 40, evaluationMs: 5, spread: 0.2 },
        checkpointSeconds: 1,
        // A small log forces the restarted peer to fetch a snapshot in addition to its checkpoint.
        logBytes: 105_000,
        faults: [
          { kind: 'freeze-disk', peer: 3, atMs: 1_500 },
          { kind: 'crash', peer: 3, atMs: 2_500 },
          { kind: 'start', peer: 3, atMs: 6_500 },
        ],
      } as const;
      const { seed, evaluation } = manifest;
      const dataset = digitsDataset({ seed, train: 1_000, test: 500 });
      const samples = evaluationSamples(dataset, evaluation.samples, seededRandom(seed).fork('evaluation'));
      const inline = tracesOf(await runVirtualSwarm({ compute, dataset, samples }, init));
      compute.dispose();
      const kinds = inline.events.map((event) => JSON.parse(event).type);
      expect(kinds).toEqual(expect.arrayContaining(['checkpointed', 'restored', 'adopted', 'evaluation', 'finished']));

      const trainers = await remoteTrainers();
      await trainers.load(manifest);
      expect(tracesOf(await runVirtualPeers(trainers, { ...init, config: swarmConfigOf(manifest) }))).toEqual(inline);
    },
  );

  test('errors keep their code and fields', async () => {
    const trainers = await remoteTrainers();
    const loading = trainers.load(testManifest({ data: { kind: 'mnist', path: 'no-such-folder' } }));
    // The error's class comes from the built module, so compare its `failure` instead.
    const { failure } = (await loading.catch((error: unknown) => error)) as { failure: { code: string } };
    expect(failure).toMatchObject({ code: 'DATA_MISSING', path: expect.stringContaining('no-such-folder') });
  });
});
