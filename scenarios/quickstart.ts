import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'quickstart',
  describe:
    'Four peers train on generated digits together, then separately for comparison; under a minute on two cores',
  peers: 4,
  processes: 1,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 32, learningRate: 0.2 },
  target: { value: 0.95 },
  limits: { samples: 200_000 },
  control: 'none',
});
