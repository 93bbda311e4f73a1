// Linear regression in a training loop of your own. Run it alone, or as a swarm:
//   murmur exec --peers 4 -- npx tsx examples/own-loop.ts
import { joinSwarm } from 'murmuration/swarm';

const TRUE_WEIGHTS = [2, -3, 0.5, 1, -1, 4, 1.5];
const LEARNING_RATE = 0.05;
const STEPS = 1000;

const dot = (a: ArrayLike<number>, b: number[]): number => b.reduce((sum, value, i) => sum + a[i]! * value, 0);

const w = new Float32Array(TRUE_WEIGHTS.length);
const swarm = await joinSwarm({ tensors: { w }, maxSteps: STEPS });

while (!swarm.done) {
  // Each peer trains on its own share of the samples.
  const sample = swarm.steps * swarm.peers + swarm.shard;
  const x = TRUE_WEIGHTS.map((_, feature) => Math.sin((sample + 1) * (feature + 1) * 1.37));
  const error = dot(w, x) - dot(TRUE_WEIGHTS, x);
  for (const [i, value] of x.entries()) w[i]! -= LEARNING_RATE * error * value;
  await swarm.step();
  if (swarm.steps % 50 === 0) await swarm.log({ loss: error ** 2 });
}

await swarm.finish();
console.log(Array.from(w, (value) => value.toFixed(1)).join(' '));
