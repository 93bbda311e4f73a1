import { defineScenario } from '../define-scenario.ts';

export default defineScenario({
  name: 'gpt-char',
  describe: "nanoGPT's small character-level transformer on Tiny Shakespeare with four peers, to a loss of 1.78",
  peers: 4,
  model: 'gpt-char',
  data: { kind: 'text' },
  training: { learningRate: 0.004 },
  // With these settings, peers send less than 1/4,000 of the bytes of a float32 all-to-all exchange.
  exchange: { strategy: 'trellis', localSteps: 16, partitions: 1, density: 0.0125, warmup: [] },
  evaluation: { samples: 256 },
  target: { metric: 'loss', value: 1.78 },
  limits: { samples: 96_000, seconds: 14_400 },
});
