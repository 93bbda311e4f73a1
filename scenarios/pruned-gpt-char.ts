import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'pruned-gpt-char',
  describe:
    "nanoGPT's small transformer on Tiny Shakespeare with four peers, pruned to half and quantized during training",
  peers: 4,
  model: 'gpt-char',
  data: { kind: 'text' },
  training: { learningRate: 0.004 },
  compression: { enabled: true, density: 0.5, levels: 17, quantizer: 'uniform' },
  evaluation: { samples: 256 },
  limits: { samples: 96_000 },
});
