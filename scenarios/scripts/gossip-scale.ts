import { defineScenario } from '../define-scenario.ts';

const batch = 8;
const localSteps = 4;
/** Of each peer, whatever `--peers` says: 200 rounds of the first setting. */
const samples = 200 * batch * localSteps;

export default defineScenario({
  name: 'gossip-scale',
  describe: '256 peers learn generated digits by gossip, each within 30 kB/s: meant to be simulated',
  peers: 256,
  model: 'pooled-mlp-64',
  data: { kind: 'digits', train: 16_384, test: 2_000 },
  training: { batchSize: batch },
  exchange: { control: 'auto', budgetBytesPerSecond: 30_000, localSteps, partitions: 1, density: 0.02, warmup: [] },
  evaluation: { samples: 500, everySamples: samples / 5 },
  // Out of reach: the run is for its length.
  target: { value: 1 },
  limits: { samples, per: 'peer' },
  // Small machines far from each other.
  simulation: { links: { latencyMs: 20, jitterMs: 20 }, step: { ms: 250 } },
});
