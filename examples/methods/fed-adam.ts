// FedAdam (Reddi et al., Adaptive Federated Optimization, ICLR 2021), in which every peer runs the server's optimizer.
// murmur run examples/methods/fed-adam.ts --set exchange.parameters.serverLearningRate=0.003
import { defineScenario, defineStrategy } from 'murmuration';

const fedAdam = defineStrategy({
  name: 'fed-adam',
  localSteps: 8,
  parameters: { serverLearningRate: 0.01, beta1: 0.9, beta2: 0.99, tau: 0.001 },
  createState: (size, { parameters: { tau } }) => ({
    mean: new Float32Array(size),
    square: new Float32Array(size).fill(tau ** 2),
  }),
  outerOptimizer(update, { state: { mean, square }, parameters: { serverLearningRate, beta1, beta2, tau } }) {
    return update.map((change, i) => {
      mean[i] = beta1 * mean[i]! + (1 - beta1) * change;
      square[i] = beta2 * square[i]! + (1 - beta2) * change ** 2;
      return (serverLearningRate * mean[i]) / (Math.sqrt(square[i]) + tau);
    });
  },
});

export default defineScenario({
  name: 'fed-adam',
  mode: 'simulated',
  model: 'mlp-100',
  data: { kind: 'digits', train: 8_000, test: 1_000 },
  exchange: { strategy: fedAdam },
  target: { value: 0.85 },
  limits: { samples: 80_000 },
});
