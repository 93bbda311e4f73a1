import { afterAll, beforeAll, expect, test } from 'vitest';
import type { RoundInput, RoundOutput } from '../../peer/learner/learner-host.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { strategyOf } from '../../peer/strategies/registry.ts';
import { VirtualReplica } from '../../runner/simulator/virtual-replica.ts';
import { Identity } from '../../src/sum/identity.ts';
import { sleep } from '../../src/support/clock.ts';
import { seededRandom } from '../../src/support/random.ts';
import type { Compute } from '../../trainer/compute/compute.ts';
import { createCompute } from '../../trainer/compute/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { createTrainerRunner } from '../../trainer/learner/trainer.ts';
import { testManifest } from '../support/manifest.ts';
import { SimulatedWorld } from '../support/simulated-world.ts';

const manifest = { ...testManifest(), peers: 1 };
const dataset = digitsDataset({ seed: 5, train: 100, test: 50 });
let compute: Compute;

beforeAll(async () => {
  compute = await createCompute({ topology: manifest.model.topology, backend: 'wasm' });
});
afterAll(() => compute.dispose());

/** A replica that fails in its third round. */
class BreakingReplica extends VirtualReplica {
  #rounds = 0;

  override round(input: RoundInput): Promise<RoundOutput> {
    return ++this.#rounds === 3 ? Promise.reject(new Error('the replica broke')) : super.round(input);
  }
}

test('a failing peer finishes writing its checkpoint, and writes a last one, before it stops', async () => {
  const world = new SimulatedWorld();
  const { clock } = world;
  const identity = new Identity('a', () => 1n);
  const samples = evaluationSamples(dataset, 20, seededRandom(1));
  const parts = { compute, dataset, samples, clock };
  const trainer = (checkpoint: Uint8Array | null) =>
    createTrainerRunner(parts, { manifest, shard: 0, origin: identity.origin, checkpoint });
  const replica = new BreakingReplica(trainer, {
    clock,
    machine: { stepsMs: (count) => count, evaluationMs: () => 1 },
  });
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
    strategy: strategyOf(manifest.exchange),
    shard,
    identity,
    join: [],
    emit: () => {},
    signal: new AbortController().signal,
  };
  const peer = new Peer(
    { network: world.hub.network('a'), clock, replica, checkpoints },
    { ...init, checkpointSeconds: 0 },
  );
  await expect(world.run(() => peer.run())).rejects.toThrow('the replica broke');
  expect(written).toEqual([true, true]);
});
