import { defineScenario, transformer } from 'murmuration';

export default defineScenario({
  name: 'sixteen-peers-text',
  describe: 'A tiny transformer on Tiny Shakespeare with 16 simulated peers, for comparing exchange strategies',
  mode: 'simulated',
  peers: 16,
  // 105,000 parameters, an eighth of gpt-char.
  model: ({ sampleShape: [context], outputShape }) =>
    transformer({ vocabulary: outputShape.at(-1)!, context: context!, width: 64, heads: 4, blocks: 2 }),
  data: { kind: 'text', context: 32, test: 1024 },
  training: { optimizer: 'adamw', batchSize: 8, learningRate: 0.012, schedule: 'cosine' },
  evaluation: { samples: 256 },
  target: { metric: 'loss', value: 2.3 },
  limits: { samples: 60_000 },
  simulation: { links: { uplinkMbits: 100, downlinkMbits: 100 }, step: { ms: 50 } },
});
