import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'gossip-64',
  describe: '64 peers in four processes train on generated digits by gossip, with at most eight neighbors each',
  peers: 64,
  processes: 4,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 16 },
  // All peers evaluate on the same few cores.
  evaluation: { everySamples: 60_000, samples: 512 },
  target: { value: 0.95 },
  limits: { samples: 800_000 },
});
