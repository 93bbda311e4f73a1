import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'cifar10-resnet',
  describe:
    'A ResNet with batch norm on augmented CIFAR-10 with four peers, to 90 % accuracy; takes hours on two cores',
  peers: 4,
  model: 'resnet-20',
  data: { kind: 'cifar10', augment: true },
  // An exchange takes a hundredth of a step's time, so peers can stay synchronous, which this learning rate needs.
  exchange: { localSteps: 1, partitions: 1, density: 0.5, warmup: [], staleness: 1, lookahead: 'recent' },
  target: { value: 0.9 },
  limits: { samples: 3_000_000, seconds: 86_400 },
});
