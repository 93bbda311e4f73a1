// EF-SignSGD (Karimireddy et al., Error Feedback Fixes SignSGD and other Gradient Compression Schemes, ICML 2019).
// murmur compare examples/methods/sign-sgd.ts --strategies ef-sign-sgd,all-reduce,one-machine --links 20mbit --steps 50ms
import { defineScenario, defineStrategy } from 'murmuration';

const signSgd = defineStrategy({
  name: 'ef-sign-sgd',
  synchronous: true,
  // A tensor with two distinct values costs one bit per entry.
  compress(residual) {
    const scale = residual.reduce((sum, value) => sum + Math.abs(value), 0) / residual.length;
    return residual.map((value) => (value < 0 ? -scale : scale));
  },
});

export default defineScenario({
  name: 'sign-sgd',
  mode: 'simulated',
  model: 'mlp-100',
  data: { kind: 'digits', train: 8_000, test: 1_000 },
  exchange: { strategy: signSgd },
  target: { value: 0.85 },
  limits: { samples: 40_000 },
});
