import { defineScenario, tf } from 'murmuration';

export default defineScenario({
  name: 'tiny',
  peers: 2,
  model: () =>
    tf.sequential({
      layers: [tf.layers.dense({ units: 6, activation: 'relu', inputShape: [784] }), tf.layers.dense({ units: 10 })],
    }),
  data: { kind: 'digits', train: 4000, test: 400 },
  training: { optimizer: 'adamw', learningRate: 0.005, batchSize: 16 },
  target: { value: 1 },
  limits: { samples: 32_000 },
});
