import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'cifar10-resnet',
  describe:
    'A ResNet with batch norm on augmented CIFAR-10 with four peers, to 90 % accuracy; takes hours on two cores',
  peers: 4,
  model: 'resnet-20',
  data: { kind: 'cifar10', augment: true },
  target: { value: 0.9 },
  limits: { samples: 3_000_000 },
});
