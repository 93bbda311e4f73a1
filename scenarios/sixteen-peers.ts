import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'sixteen-peers',
  describe: 'LeNet-300-100 on MNIST with 16 simulated peers, to 97.5 % accuracy, for comparing exchange strategies',
  mode: 'simulated',
  peers: 16,
  model: 'lenet-300-100',
  data: { kind: 'mnist' },
  training: { batchSize: 64, learningRate: 0.4, schedule: 'cosine' },
  target: { value: 0.975 },
  limits: { samples: 800_000 },
  simulation: { links: { uplinkMbits: 100, downlinkMbits: 100 }, step: { ms: 50 } },
});
