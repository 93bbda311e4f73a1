import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'pruned-cifar10-cnn',
  describe: 'A small CNN on CIFAR-10 with four peers, pruned and quantized during training',
  peers: 4,
  model: 'cifar10-cnn-256',
  data: { kind: 'cifar10' },
  training: { batchSize: 32, learningRate: 0.05, schedule: 'warmup-stable-decay', clipNorm: 2, l1: 1e-5 },
  compression: { enabled: true, density: 0.33, levels: 4 },
  limits: { samples: 640_000 },
});
