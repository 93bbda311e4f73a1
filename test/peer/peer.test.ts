import { afterAll, beforeAll, expect, test } from 'vitest';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import { answerCall, type LearnerCall } from '../../peer/learner/learner-calls.ts';
import { LearnerRunner } from '../../peer/learner/learner-runner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { Identity } from '../../src/sum/identity.ts';
import { seededRandom } from '../../src/support/random.ts';
import { sleep } from '../../src/system/clock.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { trainerSetupOf } from '../../trainer/learner/trainer.ts';
import { testManifest } from '../support/manifest.ts';
import { SimulatedWorld } from '../support/simulated-world.ts';

const manifest = { ...testManifest(), peers: 1 };
const dataset = digitsDataset({ seed: 5, train: 100, test: 50 });
let compute: Compute;

beforeAll(async () => {
  compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
});
afterAll(() => compute.dispose());

test('a failing peer finishes writing its checkpoint, and writes a last one, before it stops', async () => {
  const world = new SimulatedWorld();
  const { clock } = world;
  const identity = new Identity('a', () => 1n);
  const samples = evaluationSamples(dataset, 20, seededRandom(1));
  const setup = trainerSetupOf({ compute, dataset, samples }, manifest);
  const runner = new LearnerRunner(setup, clock, 0);
  let rounds = 0;
  const send = async (call: LearnerCall) => {
    if (call.method === 'train' && ++rounds === 3) throw new Error('the learner broke');
    await sleep(clock, 1);
    return answerCall(runner, call);
  };
  const learner = new HostedLearner({ clock, send, pause: async () => {} }, { ...setup, origin: identity.origin });
  const written: boolean[] = [];
  const save = async () => {
    const at = written.push(false) - 1;
    await sleep(clock, 60_000);
    written[at] = true;
    return 0;
  };
  const checkpoints = { place: 'a slow disk', load: async () => null, save };
  const shard = new OwnShard(0);
  const init = {
    config: swarmConfigOf(manifest),
    shard,
    identity,
    join: [],
    emit: () => {},
    signal: new AbortController().signal,
  };
  const peer = new Peer(
    { network: world.hub.network('a'), clock, learner, checkpoints },
    { ...init, checkpointSeconds: 0 },
  );
  await expect(world.run(() => peer.run())).rejects.toThrow('the learner broke');
  expect(written).toEqual([true, true]);
});
