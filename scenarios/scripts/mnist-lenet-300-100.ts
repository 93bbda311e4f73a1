import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'mnist-lenet-300-100',
  describe: 'LeNet-300-100 on MNIST with four peers, to 97.8 % accuracy',
  peers: 4,
  model: 'lenet-300-100',
  data: { kind: 'mnist' },
  // The model gains half a point as the learning rate decays. A cosine schedule crosses the target gradually.
  training: { batchSize: 64, learningRate: 0.2, schedule: 'cosine' },
  // The warm-up is short, because a first pass at 25 % density would take a fifth of the run's bytes.
  exchange: { warmup: [0.06, 0.015] },
  evaluation: { everySamples: 20_000 },
  target: { value: 0.978 },
  limits: { samples: 500_000 },
});
