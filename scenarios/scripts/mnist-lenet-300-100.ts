import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'mnist-lenet-300-100',
  describe: 'LeNet-300-100 on MNIST, four peers: the network of the Deep Compression paper, to 97.8 %',
  peers: 4,
  model: 'lenet-300-100',
  data: { kind: 'mnist' },
  // The shared model is half a point better once the rate has fallen: with a cosine it passes the target gently.
  training: { batchSize: 64, learningRate: 0.2, schedule: 'cosine' },
  // A short warm-up: a first sweep at 25 % would take a fifth of the bytes of the whole run.
  exchange: { warmup: [0.06, 0.015] },
  evaluation: { everySamples: 20_000 },
  target: { value: 0.978 },
  limits: { samples: 500_000 },
});
