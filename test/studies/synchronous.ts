import type { VirtualSwarmComponents } from '../../runner/trainer/simulator/trainer-swarm.ts';
import { seededRandom } from '../../src/support/random.ts';
import { type Minibatch, sampleSize } from '../../trainer/data/dataset.ts';
import { Minibatches } from '../../trainer/data/sampling/minibatches.ts';
import { shardIndices } from '../../trainer/data/sampling/split-shards.ts';
import { Schedule } from '../../trainer/learner/learning-rate.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';

/**
 * The baseline for a swarm: synchronous training that averages one uncompressed gradient per peer at every step, with
 * the manifest's initial weights, shards and hyperparameters. Returns the accuracy on the whole test set.
 */
export async function synchronousAccuracy(components: VirtualSwarmComponents, manifest: Manifest): Promise<number> {
  const { compute, dataset, samples } = components;
  const { peers, seed, limits } = manifest;
  const { batchSize, momentum } = manifest.training;
  const random = seededRandom(seed);
  const size = sampleSize(dataset);
  const streams = Array.from({ length: peers }, (_, peer) => {
    const shard = shardIndices(dataset.train, { ...manifest.data, peers, peer, random });
    return new Minibatches(dataset, shard, batchSize, random.fork('peer').fork(peer).fork('minibatches'));
  });
  const schedule = new Schedule(manifest);
  const weights = initialParameters(compute.layout, random.fork('start'));
  const velocity = new Float32Array(weights.length);
  const gradient = new Float32Array(weights.length);
  // The gradient of one combined minibatch equals the mean of the peers' gradients.
  const whole = {
    count: peers * batchSize,
    inputs: new Float32Array(peers * batchSize * size),
    targets: new Float32Array(peers * batchSize * dataset.targetSize),
  };
  for (let seen = 0; seen < limits.samples; seen += whole.count) {
    gather(streams, whole);
    await compute.gradient(weights, whole, gradient);
    const rate = schedule.rate(seen);
    for (let i = 0; i < weights.length; i++) {
      velocity[i] = momentum * velocity[i]! + rate * gradient[i]!;
      weights[i]! -= velocity[i]!;
    }
  }
  return (await compute.evaluate(weights, samples.whole)).accuracy!;
}

function gather(streams: readonly Minibatches[], into: Minibatch): void {
  for (const [peer, stream] of streams.entries()) {
    const { inputs, targets } = stream.next();
    into.inputs.set(inputs, peer * inputs.length);
    into.targets.set(targets, peer * targets.length);
  }
}
