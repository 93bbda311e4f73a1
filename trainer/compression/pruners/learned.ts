import { GradientNormalizer } from '../../../src/compression/gradient-normalizer.ts';
import { globalPruner } from '../../../src/compression/pruners/magnitude.ts';
import { mixedBits } from '../../../src/support/random.ts';
import type { Pruner } from './pruner.ts';

/** The learning rate for the logarithms of thresholds and variances. */
const LEARNING_RATE = 0.01;
/** Each step processes one in this many weights, in rotation. Processing all would be slower than the backward pass. */
const STRIDE = 16;

/** The steepness of the soft threshold, relative to the threshold's value. */
const STEEPNESS = 10;

/**
 * Learns a threshold for each tensor by gradient descent (Manessi et al., Automated Pruning for Deep Neural Network
 * Compression, ICPR 2018). A weight `w` above the threshold `t` becomes `w - t + t * sigmoid(steepness * (w - t))`, and
 * falls smoothly to 0 below it. Only the ratios between thresholds are learned. The target density sets their scale.
 */
export const thresholdPruner: Pruner = {
  name: 'learned-thresholds',
  thresholds: globalPruner.thresholds,
  readsGradients: true,
  createScorer({ tensors }) {
    const kernels = tensors.filter(({ role }) => role === 'kernel').map((slot) => ({ ...slot, threshold: 0 }));
    const normalizer = new GradientNormalizer(kernels.length);
    let turn = 0;
    return {
      learn(weights, gradient) {
        turn = (turn + 1) % STRIDE;
        for (const [index, kernel] of kernels.entries()) {
          const { offset, size } = kernel;
          const own = weights.subarray(offset, offset + size);
          kernel.threshold ||= deviationOf(own);
          const { threshold } = kernel;
          let slope = 0;
          for (let i = turn; i < size; i += STRIDE) {
            const magnitude = Math.abs(own[i]!);
            const share = 1 / (1 + Math.exp(-STEEPNESS * (magnitude / threshold - 1)));
            const change = share - (magnitude > threshold ? 1 : 0) - STEEPNESS * share * (1 - share);
            slope += gradient[offset + i]! * Math.sign(own[i]!) * change;
          }
          kernel.threshold *= Math.exp(-LEARNING_RATE * normalizer.normalize(index, slope));
        }
      },
      writeScores(parameters, into) {
        into.set(parameters);
        for (const { offset, size, threshold } of kernels) {
          const scale = 1 / (threshold || deviationOf(parameters.subarray(offset, offset + size)) || 1);
          for (let i = offset; i < offset + size; i++) into[i]! *= scale;
        }
      },
    };
  },
};

function deviationOf(values: Float32Array): number {
  return Math.sqrt(values.reduce((sum, value) => sum + value ** 2, 0) / values.length);
}

/** Constants of the paper's approximation to the KL divergence from a log-uniform prior. */
const K1 = 0.63576;
const K2 = 1.8732;
const K3 = 1.48695;
/** The weight of the KL term: one divided by the size of a typical training set. */
const KL_WEIGHT = 1 / 50_000;
/** The decay rate of the moving average of squared gradients. */
const DECAY = 0.99;
const INITIAL_LOG_VARIANCE = -10;
const MAX_LOG_VARIANCE = 0;

/**
 * Learns a noise variance for each weight, and prunes the weights with the lowest signal-to-noise ratio (Molchanov,
 * Ashukha and Vetrov, Variational Dropout Sparsifies Deep Neural Networks, ICML 2017). Noise is drawn once per batch.
 * It uses random signs, which are cheaper than Gaussian noise of the same variance.
 */
export const variationalPruner: Pruner = {
  name: 'variational-dropout',
  thresholds: globalPruner.thresholds,
  readsGradients: true,
  createScorer({ size, tensors }) {
    let minibatch = 0;
    const kernels = tensors.filter(({ role }) => role === 'kernel');
    const logVariances = new Float32Array(size).fill(INITIAL_LOG_VARIANCE);
    const squares = new Float32Array(size);
    const noise = new Float32Array(size);
    return {
      addNoise(weights) {
        for (const { offset, size } of kernels) {
          for (let i = offset + (minibatch % STRIDE); i < offset + size; i += STRIDE) {
            const sign = mixedBits(minibatch, i) & 1 ? 1 : -1;
            noise[i] = weights[i] === 0 ? 0 : sign * Math.exp(logVariances[i]! / 2);
            weights[i]! += noise[i]!;
          }
        }
      },
      learn(weights, gradient) {
        for (const { offset, size } of kernels) {
          for (let i = offset + (minibatch % STRIDE); i < offset + size; i += STRIDE) {
            if (noise[i] === 0) continue;
            const ratio = (weights[i]! - noise[i]!) ** 2 / Math.exp(logVariances[i]!);
            const logistic = 1 / (1 + Math.exp(-K2 + K3 * Math.log(ratio + 1e-12)));
            const wanted = K1 * K3 * logistic * (1 - logistic) + 0.5 / (1 + 1 / (ratio + 1e-12));
            const slope = (gradient[i]! * noise[i]!) / 2 - KL_WEIGHT * wanted;
            squares[i] = DECAY * squares[i]! + (1 - DECAY) * slope ** 2;
            const moved = logVariances[i]! - (LEARNING_RATE * slope) / Math.sqrt(squares[i]! + 1e-20);
            logVariances[i] = Math.min(MAX_LOG_VARIANCE, moved);
          }
        }
        minibatch++;
      },
      writeScores(parameters, into) {
        for (let i = 0; i < size; i++) into[i] = parameters[i]! * Math.exp(-logVariances[i]! / 2);
      },
    };
  },
};
