import { defineScenario, transformer } from 'murmuration';

export default defineScenario({
  name: 'mixed-replicas',
  describe: 'A dense, a 2:4 and an 80% sparse peer train one small transformer over slow simulated links',
  mode: 'simulated',
  peers: 3,
  model: ({ sampleShape: [context], outputShape }) =>
    transformer({ vocabulary: outputShape.at(-1)!, context: context!, width: 96, heads: 4, blocks: 2 }),
  data: { kind: 'text', context: 32, test: 1024 },
  training: { optimizer: 'adamw', batchSize: 8, learningRate: 0.002, schedule: 'cosine', warmup: 0.1, beta2: 0.95 },
  compression: {
    enabled: true,
    density: [1, 0.5, 0.2],
    levels: [null, 255, 16],
    pruner: ['even', '2:4', 'layer-adaptive'],
  },
  // 0.05 bits per parameter and step, as a model of 124 M parameters gets on a home link.
  exchange: { budgetBytesPerSecond: 29_000 },
  evaluation: { samples: 256, everySamples: 3_600 },
  limits: { samples: 36_000 },
  simulation: { links: { latencyMs: 10 }, step: { ms: 50 } },
});
