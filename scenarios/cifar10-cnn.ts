import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'cifar10-cnn',
  describe: 'A small CNN on CIFAR-10 with four peers, to 60 % accuracy',
  peers: 4,
  model: 'cifar10-cnn',
  data: { kind: 'cifar10' },
  training: { batchSize: 64, learningRate: 0.05, schedule: 'cosine' },
  evaluation: { everySamples: 40_000 },
  target: { value: 0.6 },
  limits: { samples: 1_000_000 },
});
