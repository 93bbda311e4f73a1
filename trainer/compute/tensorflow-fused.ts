/** Kernels that call TensorFlow's own fused operators. Each has a fallback of basic operations for the other backends. */

import type { KernelFunc, Tensor } from '@tensorflow/tfjs-core';
import * as core from '@tensorflow/tfjs-core';
import { type Execute, kernel } from './tensorflow-binding.ts';

/** In eager mode, a variable of this name is a new one, which lives as long as its handle. */
const ANONYMOUS_VARIABLE = 'cd2c89b7-88b7-44c8-ad83-06c2a9158347';

type Epsilon = { epsilon: number };
type Gate = { linear: number; cubic: number };

function rowMeans(execute: Execute, matrix: Tensor): Tensor {
  return execute('Mean', [matrix, core.scalar(1, 'int32')], { keep_dims: true })[0]!;
}

export const tensorFlowKernels: Readonly<Record<string, KernelFunc>> = {
  Gate: kernel<'x', Gate>((_, { x }, { linear, cubic }) => {
    const slope = cubic === 0 ? linear : core.add(core.mul(core.square(x), cubic), linear);
    const gate = core.sigmoid(core.mul(x, slope));
    return [core.mul(x, gate), gate];
  }),
  GateGradient: kernel<'x' | 'dy' | 'saved0', Gate>((execute, { x, dy, saved0: gate }, { linear, cubic }) => {
    const slope = cubic === 0 ? linear : core.add(core.mul(core.square(x), 3 * cubic), linear);
    return core.mul(dy, core.add(gate, execute('SigmoidGrad', [gate, core.mul(x, slope)])[0]!));
  }),

  NormaliseRows: kernel<'x' | 'gain' | 'bias', Epsilon>((execute, { x, gain, bias }, { epsilon }) => {
    const centered = core.sub(x, rowMeans(execute, x));
    const inverse = core.rsqrt(core.add(rowMeans(execute, core.square(centered)), epsilon));
    const normal = core.mul(centered, inverse);
    const scaled = gain ? core.mul(normal, gain) : core.clone(normal);
    return [bias ? execute('BiasAdd', [scaled, bias])[0]! : scaled, normal, inverse];
  }),
  NormaliseRowsGradient: kernel<'gain' | 'bias' | 'dy' | 'saved0' | 'saved1'>(
    (execute, { gain, bias, dy, saved0: normal, saved1: inverse }) => {
      const dNormal = gain ? core.mul(dy, gain) : dy;
      const along = core.mul(normal, rowMeans(execute, core.mul(dNormal, normal)));
      return [
        core.mul(core.sub(core.sub(dNormal, rowMeans(execute, dNormal)), along), inverse),
        ...(gain ? execute('BiasAddGrad', [core.mul(dy, normal)]) : []),
        ...(bias ? execute('BiasAddGrad', [dy]) : []),
      ];
    },
  ),

  Rectify: kernel<'x'>((execute, { x }) => execute('Relu', [x])[0]!),
  RectifyGradient: kernel<'x' | 'dy'>((execute, { x, dy }) => execute('ReluGrad', [dy, x])[0]!),

  AddBias: kernel<'x' | 'bias'>((execute, { x, bias }) => execute('BiasAdd', [x, bias])[0]!),
  AddBiasGradient: kernel<'dy'>((execute, { dy }) => [core.clone(dy), execute('BiasAddGrad', [dy])[0]!]),

  // The stock kernel downloads its indices to check them.
  Embed: kernel<'table' | 'tokens'>(
    (execute, { table, tokens }) =>
      execute('GatherV2', [table, core.cast(tokens, 'int32'), core.scalar(0, 'int32')])[0]!,
  ),
  EmbedGradient: kernel<'table' | 'tokens' | 'dy'>((_, { table, tokens, dy }) => [
    core.unsortedSegmentSum(dy, core.cast(tokens, 'int32') as core.Tensor1D, table.shape[0]!),
    core.zerosLike(tokens),
  ]),

  BatchNorm: kernel<'x' | 'gain' | 'bias', Epsilon>((execute, { x, gain, bias }, { epsilon }) => {
    const none = core.fill([0], 0);
    const [y, , , ...reserved] = execute('FusedBatchNormV3', [x, gain, bias, none, none], { epsilon }, 6);
    return [y!, ...reserved];
  }),
  BatchNormGradient: kernel<'x' | 'gain' | 'dy' | 'saved0' | 'saved1' | 'saved2', Epsilon>(
    (execute, { x, gain, dy, saved0, saved1, saved2 }, { epsilon }) =>
      execute('FusedBatchNormGradV3', [dy, x, gain, saved0, saved1, saved2], { epsilon }, 5).slice(0, 3),
  ),

  // On a GPU, this operator gives NaN for a target that is out of range.
  CrossEntropy: kernel<'logits' | 'targets'>((execute, { logits, targets }) =>
    execute('SparseSoftmaxCrossEntropyWithLogits', [logits, core.cast(targets, 'int32')], {}, 2),
  ),
  CrossEntropyGradient: kernel<'targets' | 'dy' | 'saved0'>((_, { targets, dy, saved0 }) => [
    core.mul(saved0, core.reshape(dy, [-1, 1])),
    core.zerosLike(targets),
  ]),

  HalfSquaredNorm: kernel<'x'>((execute, { x }) => execute('L2Loss', [x])[0]!),

  // The binding leaves int32 tensors on the host, from where each operator would copy them. These arrive as floats' bits.
  AddEntries: kernel<'x' | 'indices' | 'values'>((execute, { x, indices, values }) => {
    const [rows] = execute('Bitcast', [core.reshape(indices, [-1, 1])], { type: 'int32' });
    return execute('TensorScatterAdd', [x, rows!, values])[0]!;
  }),

  /** Returns the step, and both new moments. See `adamUpdate`. */
  AdamUpdate: kernel<'decay' | 'mean' | 'squares' | 'gradient' | 'rate' | 'epsilon', Record<'beta1' | 'beta2', number>>(
    (execute, { decay, mean, squares, gradient, rate, epsilon }, { beta1, beta2 }) => {
      const variables = [decay, mean, squares].map((value) => {
        const [handle] = execute('VarHandleOp', [], {
          dtype: 'float32',
          shape: value.shape,
          shared_name: ANONYMOUS_VARIABLE,
        });
        execute('AssignVariableOp', [handle!, value], { dtype: 'float32' }, 0);
        return handle!;
      });
      // The rate and epsilon include the bias correction.
      const [zero, first, second] = [core.scalar(0), core.scalar(beta1), core.scalar(beta2)];
      execute('ResourceApplyAdam', [...variables, zero, zero, core.neg(rate), first, second, epsilon, gradient], {}, 0);
      return variables.map((handle) => execute('ReadVariableOp', [handle], { dtype: 'float32' })[0]!);
    },
  ),
};
