import { defineScenario, tf } from 'murmuration';

export default defineScenario({
  name: 'tiny',
  peers: 2,
  model: () => tf.sequential({ layers: [tf.layers.dense({ inputShape: [784], units: 4, activation: 'relu' }), tf.layers.dense({ units: 10 })] }),
  data: { kind: 'digits', train: 400, test: 200 },
  exchange: { strategy: 'partial', density: 0.05 },
  evaluation: { everySamples: 2000, samples: 100 },
  target: { value: 0.3 },
  limits: { samples: 20000, seconds: 60 },
  simulation: { faults: [{ kind: 'slow', peer: 1, slowness: 2, atMs: 100 }] },
});
