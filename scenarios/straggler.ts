import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'straggler',
  describe: 'Eight simulated peers train on generated digits, and one of them is five times slower',
  mode: 'simulated',
  peers: 8,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 32 },
  target: { value: 0.94 },
  limits: { samples: 200_000 },
  simulation: { step: { slowness: [1, 1, 1, 1, 1, 1, 1, 5] } },
});
