import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'cifar10-cnn',
  describe: 'A small convolutional network on CIFAR-10, four peers: color photographs, to 60 %',
  peers: 4,
  model: 'cifar10-cnn',
  data: { kind: 'cifar10' },
  training: { batchSize: 64, learningRate: 0.05, schedule: 'cosine' },
  // So small a network can say more of itself for few bytes: 6 points better after two epochs than a quarter at 1 %.
  exchange: { partitions: 2, density: 0.04, warmup: [0.25] },
  evaluation: { everySamples: 40_000 },
  target: { value: 0.6 },
  limits: { samples: 1_000_000, seconds: 900 },
});
