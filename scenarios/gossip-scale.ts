import { defineScenario } from 'murmuration';

const batchSize = 8;
/** The sample limit per peer, regardless of `--peers`: 800 steps. */
const samples = 800 * batchSize;

export default defineScenario({
  name: 'gossip-scale',
  describe: '256 simulated peers train on generated digits by gossip, within 30 kB/s each',
  mode: 'simulated',
  peers: 256,
  model: 'pooled-mlp-64',
  data: { kind: 'digits', train: 16_384, test: 2_000 },
  training: { batchSize },
  exchange: { budgetBytesPerSecond: 30_000 },
  evaluation: { samples: 500, everySamples: samples / 5 },
  limits: { samples, per: 'peer' },
  // Slow machines with high latency.
  simulation: { links: { latencyMs: 20, jitterMs: 20 }, step: { ms: 250 } },
});
