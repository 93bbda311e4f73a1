import { defineScenario, tf } from 'murmuration';

export default defineScenario({
  name: 'tiny',
  peers: 2,
  model: () =>
    tf.sequential({
      layers: [tf.layers.dense({ units: 4, activation: 'relu', inputShape: [784] }), tf.layers.dense({ units: 10 })],
    }),
  data: { kind: 'digits', train: 1000, test: 200 },
  training: { optimizer: 'adamw', learningRate: 0.01, batchSize: 16, weightDecay: 0.01 },
  exchange: { strategy: 'partial' },
  compression: { enabled: true, density: 0.5, pruner: 'learned-thresholds', quantizer: 'learned-steps', regularizer: 'l1' },
  target: { value: 1 },
  limits: { samples: 3000 },
});
