import { defineScenario } from 'murmuration';

export default defineScenario({
  name: 'mnist-skewed',
  describe: 'Non-IID MNIST: five peers with two labels each learn all ten together',
  peers: 5,
  model: 'mlp-100',
  data: { kind: 'mnist', labelsPerPeer: 2 },
  training: { learningRate: 0.1 },
  // Accuracy fluctuates by several points while the learning rate is high. The target is reached after it settles.
  target: { value: 0.965 },
  limits: { samples: 400_000 },
});
