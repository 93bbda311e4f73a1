import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'pruned-lenet-300-100',
  describe: 'LeNet-300-100 on MNIST with four peers, compressed 100 times during training',
  peers: 4,
  model: 'lenet-300-100',
  data: { kind: 'mnist' },
  training: { batchSize: 64, learningRate: 0.3, schedule: 'cosine', l1: 3e-5 },
  compression: { enabled: true, density: 0.06, levels: 8, regularizer: 'group-lasso' },
  limits: { samples: 1_536_000 },
});
