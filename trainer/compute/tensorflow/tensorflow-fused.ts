/** The kernels of `fused` for TensorFlow. Each has a fallback of basic operations for the other backends. */

import type { Tensor } from '@tensorflow/tfjs-core';
import { DROPOUT_MASK, type MaskSettings } from '../../models/layers/dropout.ts';
import type { Handle } from './tensorflow-binding.ts';
import { type Kernel, kernel, type Operators } from './tensorflow-operators.ts';

/** In eager mode, a variable of this name is a new one, which lives as long as its handle. */
const ANONYMOUS_VARIABLE = 'cd2c89b7-88b7-44c8-ad83-06c2a9158347';

type Epsilon = { epsilon: number };
type Gate = { linear: number; cubic: number };

function asIntegers(tf: Operators, x: Tensor): Handle {
  return tf.op('Cast', [x], { DstT: 'int32' });
}

function rowMeans(tf: Operators, matrix: Tensor | Handle): Handle {
  return tf.op('Mean', [matrix, tf.integers(1)], { keep_dims: true });
}

/** Returns `linear * x + cubic * x^3`. */
function polynomial(tf: Operators, x: Tensor, linear: number, cubic: number): Handle {
  return tf.op('Mul', [
    x,
    cubic === 0 ? linear : tf.op('AddV2', [tf.op('Mul', [tf.op('Square', [x]), cubic]), linear]),
  ]);
}

/** Computes `mixedBits` for the indices below `size`. It uses int64, because TensorFlow runs int32 arithmetic on the host. */
function mixedBits(tf: Operators, seed: number, size: number): Handle {
  // A signed factor keeps the product within 63 bits.
  const times = (bits: Handle, factor: number) =>
    tf.op('BitwiseAnd', [tf.op('Mul', [bits, tf.int64(factor | 0)]), tf.int64(0xffff_ffff)]);
  const xorShift = (bits: Handle, shift: number) => {
    const shifted = tf.op('RightShift', [tf.hold(bits), tf.int64(shift)]);
    return tf.op('BitwiseXor', [tf.release(bits), shifted]);
  };
  const indices = tf.op('Range', [tf.int64(1), tf.int64(size + 1), tf.int64(1)]);
  const seeded = tf.op('BitwiseXor', [times(indices, 0x9e3779b1), tf.int64(seed >>> 0)]);
  return xorShift(times(xorShift(times(seeded, 0x85ebca6b), 13), 0xc2b2ae35), 16);
}

export const tensorFlowKernels: Readonly<Record<string, Kernel>> = {
  Gate: kernel<'x', Gate>((tf, { x }, { linear, cubic }) => {
    const gate = tf.hold(tf.op('Sigmoid', [polynomial(tf, x, linear, cubic)]));
    return [tf.op('Mul', [x, gate]), gate];
  }),
  GateGradient: kernel<'x' | 'dy' | 'saved0', Gate>((tf, { x, dy, saved0: gate }, { linear, cubic }) => {
    return tf.op('Mul', [
      dy,
      tf.op('AddV2', [gate, tf.op('SigmoidGrad', [gate, polynomial(tf, x, linear, 3 * cubic)])]),
    ]);
  }),

  NormalizeRows: kernel<'x' | 'gain' | 'bias', Epsilon>((tf, { x, gain, bias }, { epsilon }) => {
    const centered = tf.hold(tf.op('Sub', [x, rowMeans(tf, x)]));
    const inverse = tf.hold(tf.op('Rsqrt', [tf.op('AddV2', [rowMeans(tf, tf.op('Square', [centered])), epsilon])]));
    const normal = tf.hold(tf.op('Mul', [centered, inverse]));
    const scaled = gain ? tf.op('Mul', [normal, gain]) : tf.op('Identity', [normal]);
    return [bias ? tf.op('BiasAdd', [scaled, bias]) : scaled, normal, inverse];
  }),
  NormalizeRowsGradient: kernel<'gain' | 'bias' | 'dy' | 'saved0' | 'saved1'>(
    (tf, { gain, bias, dy, saved0: normal, saved1: inverse }) => {
      const dGain = gain ? [tf.op('BiasAddGrad', [tf.op('Mul', [dy, normal])])] : [];
      const dBias = bias ? [tf.op('BiasAddGrad', [dy])] : [];
      const dNormal = gain ? tf.hold(tf.op('Mul', [dy, gain])) : dy;
      const along = tf.op('Mul', [normal, rowMeans(tf, tf.op('Mul', [dNormal, normal]))]);
      const across = tf.op('Sub', [tf.op('Sub', [dNormal, along]), rowMeans(tf, dNormal)]);
      return [tf.op('Mul', [across, inverse]), ...dGain, ...dBias];
    },
  ),

  Rectify: kernel<'x'>((tf, { x }) => tf.op('Relu', [x])),
  RectifyGradient: kernel<'x' | 'dy'>((tf, { x, dy }) => tf.op('ReluGrad', [dy, x])),

  AddBias: kernel<'x' | 'bias'>((tf, { x, bias }) => tf.op('BiasAdd', [x, bias])),
  AddBiasGradient: kernel<'dy'>((tf, { dy }) => [dy, tf.op('BiasAddGrad', [dy])]),

  // The stock kernel downloads its indices to check them.
  Embed: kernel<'table' | 'tokens'>((tf, { table, tokens }) =>
    tf.op('GatherV2', [table, asIntegers(tf, tokens), tf.integers(0)]),
  ),
  EmbedGradient: kernel<'table' | 'tokens' | 'dy'>((tf, { table, tokens, dy }) => [
    tf.op('UnsortedSegmentSum', [dy, asIntegers(tf, tokens), tf.integers(table.shape[0]!)]),
    tf.op('ZerosLike', [tokens]),
  ]),

  BatchNorm: kernel<'x' | 'gain' | 'bias', Epsilon>((tf, { x, gain, bias }, { epsilon }) => {
    const none = tf.op('Fill', [tf.integers([0]), 0]);
    const [y, , , ...reserved] = tf.opWith(6, 'FusedBatchNormV3', [x, gain, bias, none, none], { epsilon });
    return [y!, ...reserved];
  }),
  BatchNormGradient: kernel<'x' | 'gain' | 'dy' | 'saved0' | 'saved1' | 'saved2', Epsilon>(
    (tf, { x, gain, dy, saved0, saved1, saved2 }, { epsilon }) =>
      tf.opWith(5, 'FusedBatchNormGradV3', [dy, x, gain, saved0, saved1, saved2], { epsilon }).slice(0, 3),
  ),

  // On a GPU, this operator gives NaN for a target that is out of range.
  CrossEntropy: kernel<'logits' | 'targets'>((tf, { logits, targets }) =>
    tf.opWith(2, 'SparseSoftmaxCrossEntropyWithLogits', [logits, asIntegers(tf, targets)]),
  ),
  CrossEntropyGradient: kernel<'targets' | 'dy' | 'saved0'>((tf, { targets, dy, saved0 }) => [
    tf.op('Mul', [saved0, tf.reshape(dy, [-1, 1])]),
    tf.op('ZerosLike', [targets]),
  ]),

  [DROPOUT_MASK]: kernel<never, MaskSettings>((tf, _, { size, seed, threshold, scale }) => {
    const isKept = tf.op('GreaterEqual', [mixedBits(tf, seed, size), tf.int64(threshold)]);
    return tf.op('Mul', [tf.op('Cast', [isKept], { DstT: 'float32' }), scale]);
  }),

  HalfSquaredNorm: kernel<'x'>((tf, { x }) => tf.op('L2Loss', [x])),

  // The binding leaves int32 tensors on the host, from where each operator would copy them. These arrive as floats' bits.
  AddEntries: kernel<'x' | 'indices' | 'values'>((tf, { x, indices, values }) => {
    const rows = tf.op('Bitcast', [tf.reshape(indices, [-1, 1])], { type: 'int32' });
    return tf.op('TensorScatterAdd', [x, rows, values]);
  }),

  /** Returns the step, and both new moments. See `adamUpdate`. */
  AdamUpdate: kernel<'decay' | 'mean' | 'squares' | 'gradient' | 'rate' | 'epsilon', Record<'beta1' | 'beta2', number>>(
    (tf, { decay, mean, squares, gradient, rate, epsilon }, { beta1, beta2 }) => {
      const variables = [decay, mean, squares].map((value) => {
        const variable = tf.hold(
          tf.op('VarHandleOp', [], { dtype: 'float32', shape: value.shape, shared_name: ANONYMOUS_VARIABLE }),
        );
        tf.opWith(0, 'AssignVariableOp', [variable, value], { dtype: 'float32' });
        return variable;
      });
      // The rate and epsilon include the bias correction.
      tf.opWith(0, 'ResourceApplyAdam', [...variables, 0, 0, tf.op('Neg', [rate]), beta1, beta2, epsilon, gradient]);
      return variables.map((variable) => tf.op('ReadVariableOp', [variable], { dtype: 'float32' }));
    },
  ),
};
