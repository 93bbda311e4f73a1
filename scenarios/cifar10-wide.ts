import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'cifar10-wide',
  describe: 'A shallow, wide ResNet on augmented CIFAR-10 with four peers; takes an hour on two cores',
  peers: 4,
  model: 'resnet-8-wide',
  data: { kind: 'cifar10', augment: true },
  task: { labelSmoothing: 0.1 },
  training: { schedule: 'cosine' },
  // Evaluating 1,000 images takes seconds.
  evaluation: { everySamples: 40_000, samples: 1_000 },
  target: { value: 0.9 },
  limits: { samples: 450_000 },
});
