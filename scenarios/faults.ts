import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'faults',
  describe: 'Five simulated peers train on generated digits through a crash, a restart and a network partition',
  mode: 'simulated',
  peers: 5,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 32 },
  limits: { samples: 160_000 },
  simulation: {
    links: { uplinkMbits: 20, latencyMs: 10 },
    step: { ms: 100 },
    faults: [
      { kind: 'crash', peer: 1, atMs: 15_000 },
      { kind: 'start', peer: 1, atMs: 30_000 },
      { kind: 'part', peers: [3, 4], atMs: 45_000 },
      // An empty list heals the partition.
      { kind: 'part', peers: [], atMs: 65_000 },
    ],
  },
});
