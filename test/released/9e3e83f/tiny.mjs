import { defineScenario, tf } from 'murmuration';

export default defineScenario({
  name: 'tiny',
  peers: 2,
  model: () =>
    tf.sequential({
      layers: [tf.layers.dense({ units: 4, activation: 'relu', inputShape: [784] }), tf.layers.dense({ units: 10 })],
    }),
  data: { kind: 'digits', train: 1000, test: 200 },
  training: { optimiser: 'adamw', rate: 0.01, batch: 16, decay: 0.01 },
  compression: { enabled: true, density: 0.5, pruner: 'learnt-thresholds', quantiser: 'learnt-steps', regulariser: 'l1' },
  target: { value: 1 },
  limits: { samples: 3000 },
});
