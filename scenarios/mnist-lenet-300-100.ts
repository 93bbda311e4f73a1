import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'mnist-lenet-300-100',
  describe: 'LeNet-300-100 on MNIST with four peers, to 97.8 % accuracy',
  peers: 4,
  model: 'lenet-300-100',
  data: { kind: 'mnist' },
  // The model gains half a point as the learning rate decays. A cosine schedule crosses the target gradually.
  training: { batchSize: 64, learningRate: 0.2, schedule: 'cosine' },
  evaluation: { everySamples: 20_000 },
  target: { value: 0.978 },
  limits: { samples: 500_000 },
});
