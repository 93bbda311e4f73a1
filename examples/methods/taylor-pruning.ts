// First-order Taylor pruning (Molchanov et al., Importance Estimation for Neural Network Pruning, CVPR 2019), applied to
// single weights. Two of the four peers use it, and the others prune by magnitude.
// murmur run examples/methods/taylor-pruning.ts
import { definePruner, defineScenario } from 'murmuration';

const taylor = definePruner({
  name: 'taylor',
  parameters: { decay: { default: 0.99, min: 0, max: 1 } },
  createState: (size) => new Float32Array(size),
  update(weights, gradient, { state: importance, parameters: { decay } }) {
    for (let i = 0; i < importance.length; i++)
      importance[i] = decay * importance[i]! + (1 - decay) * (weights[i]! * gradient[i]!) ** 2;
  },
  score: (_, { state: importance }) => importance,
});

export default defineScenario({
  name: 'taylor-pruning',
  mode: 'simulated',
  model: 'mlp-100',
  data: { kind: 'digits', train: 8_000, test: 1_000 },
  compression: { density: 0.2, pruner: [taylor, 'global'] },
  limits: { samples: 80_000 },
});
