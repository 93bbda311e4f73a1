import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'mnist-lenet-5',
  describe: 'LeNet-5 on MNIST with four peers, to 98.9 % accuracy',
  peers: 4,
  model: 'lenet-5',
  data: { kind: 'mnist' },
  training: { batchSize: 64, learningRate: 0.05, schedule: 'cosine' },
  evaluation: { everySamples: 20_000 },
  target: { value: 0.989 },
  limits: { samples: 400_000 },
});
