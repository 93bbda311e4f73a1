import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'pruned-cifar10-cnn',
  describe:
    'A convolutional network on CIFAR-10, four peers: each ends with a file a twentieth the size of its network',
  peers: 4,
  model: 'cifar10-cnn-256',
  data: { kind: 'cifar10' },
  training: { batchSize: 32, learningRate: 0.05, schedule: 'warmup-stable-decay', clipNorm: 2, l1: 1e-5 },
  exchange: { partitions: 2, density: 0.02, warmup: [0.25] },
  compression: { enabled: true, density: 0.33, levels: 4 },
  // Out of reach: a small replica takes the whole of its schedule.
  target: { value: 1 },
  limits: { samples: 640_000 },
});
