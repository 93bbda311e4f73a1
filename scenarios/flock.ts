import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'flock',
  describe:
    'Eight peers with four kinds of compressed replica train on generated digits by gossip; under a minute on two cores',
  peers: 8,
  processes: 1,
  model: 'mlp-100',
  data: { kind: 'digits', train: 40_000, test: 4_000 },
  training: { batchSize: 32, learningRate: 0.2 },
  // Each peer receives from three neighbors, which relay the updates of the other four peers.
  exchange: { topology: 'gossip', feeds: 3 },
  // The lists are assigned to the peers round-robin.
  compression: { enabled: true, density: [0.5, 0.25, 0.2, 0.25], levels: [255, 16, 16, 32] },
  target: { value: 0.95 },
  limits: { samples: 240_000 },
});
