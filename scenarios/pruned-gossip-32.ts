import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'pruned-gossip-32',
  describe: '32 simulated peers prune and quantize their replicas, and train on generated digits by gossip',
  mode: 'simulated',
  peers: 32,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 16 },
  exchange: { topology: 'gossip' },
  compression: { enabled: true, density: 0.25, levels: 16 },
  evaluation: { everySamples: 30_000, samples: 512 },
  target: { value: 0.94 },
  limits: { samples: 300_000 },
  simulation: { links: { uplinkMbits: 20, latencyMs: 10 }, step: { ms: 50 } },
});
