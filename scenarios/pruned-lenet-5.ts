import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'pruned-lenet-5',
  describe: 'LeNet-5 on MNIST with four peers, compressed 200 times during training',
  peers: 4,
  model: 'lenet-5',
  data: { kind: 'mnist' },
  training: { batchSize: 32, learningRate: 0.1, schedule: 'warmup-stable-decay', clipNorm: 2, l1: 2e-5 },
  compression: {
    enabled: true,
    density: 0.024,
    levels: 8,
    pruner: 'optimal-brain-damage',
    quantizer: 'clip-q',
    regularizer: 'group-lasso',
  },
  limits: { samples: 768_000 },
});
