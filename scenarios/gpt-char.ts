import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'gpt-char',
  describe: "nanoGPT's small character-level transformer on Tiny Shakespeare with four peers, to a loss of 1.78",
  peers: 4,
  model: 'gpt-char',
  data: { kind: 'text' },
  training: { learningRate: 0.004 },
  evaluation: { samples: 256 },
  target: { metric: 'loss', value: 1.78 },
  limits: { samples: 96_000 },
});
