import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'cifar10-cnn',
  describe: 'A small CNN on CIFAR-10 with four peers, to 60 % accuracy',
  peers: 4,
  model: 'cifar10-cnn',
  data: { kind: 'cifar10' },
  training: { batchSize: 64, learningRate: 0.05, schedule: 'cosine' },
  // Dense updates of such a small model are cheap. After two epochs, accuracy is 6 points higher than with four
  // partitions at 1% density.
  exchange: { partitions: 2, density: 0.04, warmup: [0.25] },
  evaluation: { everySamples: 40_000 },
  target: { value: 0.6 },
  limits: { samples: 1_000_000, seconds: 900 },
});
