// Linear regression on plain arrays, trained by four simulated peers. No TensorFlow.js is loaded.
import { type Learner, type LocalWeights, simulate } from 'murmuration/swarm';

const TRUE_WEIGHTS = [2, -3, 0.5, 1, -1, 4, 0, 1.5];
const LEARNING_RATE = 0.02;
const PEERS = 4;

const dot = (a: ArrayLike<number>, b: number[]): number => b.reduce((sum, value, i) => sum + a[i]! * value, 0);

function sample(index: number): { x: number[]; y: number } {
  const x = TRUE_WEIGHTS.map((_, feature) => Math.sin((index + 1) * (feature + 1) * 1.37));
  return { x, y: dot(TRUE_WEIGHTS, x) };
}

function createLearner(weights: LocalWeights, shard: number): Learner {
  const w = new Float32Array(weights.layout.size);
  let next = shard;
  return {
    train({ steps, learningRateScale }) {
      let loss = 0;
      for (let step = 0; step < steps; step++, next += PEERS) {
        const { x, y } = sample(next);
        weights.readLocal(w);
        const error = dot(w, x) - y;
        weights.applyStep(Float32Array.from(x, (value) => learningRateScale * LEARNING_RATE * 2 * error * value));
        loss += error ** 2 / steps;
      }
      return loss;
    },
    evaluate() {
      weights.readShared(w);
      const heldOut = Array.from({ length: 100 }, (_, index) => sample(-2 - index));
      return { loss: heldOut.reduce((sum, { x, y }) => sum + (dot(w, x) - y) ** 2, 0) / heldOut.length };
    },
  };
}

const results = await simulate({
  tensors: { weights: new Float32Array(TRUE_WEIGHTS.length) },
  createLearner,
  peers: PEERS,
  batchSize: 1,
  target: { metric: 'loss', value: 1e-5 },
  limits: { samples: 20_000 },
});
for (const { tensors } of results)
  console.log(Array.from(tensors['weights']!, (value) => Number(value.toFixed(1))).join(' '));
