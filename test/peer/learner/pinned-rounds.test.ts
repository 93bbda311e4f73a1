import { expect, test } from 'vitest';
import type { ArrivedFrame } from '../../../peer/accumulator/update-frames.ts';
import { HostedLearner } from '../../../peer/learner/hosted-learner.ts';
import { answerCall, type LearnerCall } from '../../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../../peer/learner/learner-runner.ts';
import { Peer } from '../../../peer/learner/peer.ts';
import { OwnShard } from '../../../peer/membership/shard-assignment.ts';
import { decodeFrame } from '../../../protocols/updates/frame.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { Identity } from '../../../src/sum/identity.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { sleep } from '../../../src/system/clock.ts';
import { evaluationSamples } from '../../../trainer/data/sampling/evaluation-samples.ts';
import { trainerSetupOf } from '../../../trainer/learner/trainer.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { checkpointHead } from '../../support/checkpoints.ts';
import { pinnedManifest } from '../../support/manifest.ts';
import { SimulatedWorld } from '../../support/simulated-world.ts';
import { runVirtualSwarm } from '../../support/trainer-swarm.ts';
import { compute, dataset, trainerOf } from '../../trainer/learner/trainers.ts';

const samples = evaluationSamples(dataset, 10, seededRandom(1));

function runSwarm(
  exchange: Partial<Manifest['exchange']>,
  peers = 2,
  onPublished: (frame: ArrivedFrame) => void = () => {},
) {
  const manifest = pinnedManifest({ peers, exchange, limits: { samples: 320 * peers } });
  return runVirtualSwarm(
    { compute, dataset, samples },
    { manifest, link: { latencyMs: 5 }, model: { stepMs: 10, evaluationMs: 1 }, onPublished },
  );
}

test.each(['partial', 'dense', 'none'] as const)(
  '%s scales its steps by the number of peers if they are added up',
  async (strategy) => {
    const fingerprintOf = async (contribution: 'mean' | 'sum') =>
      (await runSwarm({ strategy, contribution })).reports[0]!.fingerprint;
    expect((await fingerprintOf('mean')) === (await fingerprintOf('sum'))).toBe(strategy === 'none');
  },
);

test('peers go through all partitions in turn, out of phase, and announce their samples', async () => {
  const frames: ArrivedFrame[] = [];
  await runSwarm({ partitions: 3 }, 3, (frame) => frames.push(frame));
  for (const shard of [0, 1, 2]) {
    const own = frames.filter(({ origin }) => origin.startsWith(`peer-${shard}/`)).slice(0, 4);
    expect(own.map(({ bytes }) => decodeFrame(bytes, { layout: compute.layout, nowMs: 2e12 }))).toMatchObject(
      [0, 1, 2, 3].map((round) => ({ from: round, partition: (round + shard) % 3, samples: 32 * (round + 1) })),
    );
  }
});

test('a snapshot that discards the residual also resets the momentum', async () => {
  const manifest = pinnedManifest({ peers: 1 });
  const source = await trainerOf(0, manifest);
  await source.round();
  const run = { kind: 'manifest', digest: manifestDigest(manifest), json: JSON.stringify(manifest) } as const;
  const checkpoint = (await source.host.checkpoint({
    ...checkpointHead,
    run,
    shard: 0,
    samplesOfOthers: [],
  })) as Uint8Array;
  // This update is published after the checkpoint, so its values may still be in the checkpoint's residual.
  await source.round();
  const { bytes, vector } = await source.host.snapshot();

  const world = new SimulatedWorld();
  const { clock } = world;
  const identity = new Identity('peer-0', () => 0xffn);
  const setup = trainerSetupOf({ compute, dataset, samples }, manifest);
  const runner = new LearnerRunner(setup, clock, 0);
  const calls: string[] = [];
  const stop = new AbortController();
  const send = async (call: LearnerCall) => {
    calls.push(call.method);
    await sleep(clock, 1);
    if (calls.join() === 'start,train')
      await learner.host.adopt({ snapshot: bytes, vector, replay: [], abandoned: null });
    if (calls.length > 10) stop.abort();
    return answerCall(runner, call);
  };
  const learner = new HostedLearner({ clock, send, pause: async () => {} }, { ...setup, origin: identity.origin });
  const checkpoints = { place: 'memory', load: async () => checkpoint, save: async () => 0 };
  const { config } = setup;
  const peer = new Peer(
    { network: world.hub.network('peer-0'), clock, learner, checkpoints },
    { config, shard: new OwnShard(0), identity, join: [], emit: () => {}, signal: stop.signal },
  );
  await world.run(() => peer.run());
  expect(calls.filter((method) => method === 'reset')).toHaveLength(1);
});
