import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { type VariableSpec, zeros } from '../../../src/config/variable-layout.ts';
import { fused } from './fused.ts';
import { dimensionSchema, elementCount, invalidSetting, type Layer, type LayerCall, type LayerSpec } from './layer.ts';
import { frozenIf, learningSettings } from './weights.ts';

const MIN_CUDNN_EPSILON = 1e-5;

const ones = { mean: 1, deviation: 0 };

const settings = {
  epsilon: z.number().positive().max(1).default(1e-3),
  center: z.boolean().default(true),
  scale: z.boolean().default(true),
  trainable: learningSettings.trainable,
};

const schema = (rank: number) =>
  z.object({
    ...settings,
    axis: z
      .union(
        [z.literal(-1), z.literal(rank), z.array(z.union([z.literal(-1), z.literal(rank)])).length(1)],
        'must be the last axis',
      )
      .optional(),
  });

/**
 * Batch normalization (Ioffe and Szegedy, ICML 2015). The moving mean and variance are not tracked during training.
 * Each peer recomputes them before it evaluates or exports the model. A frozen layer keeps them and always uses them, as in Keras.
 */
export const batchNormalization: Layer = {
  prefix: 'batch_normalization',
  specify(config, inputShape) {
    const given = schema(inputShape.length).parse(config);
    const shape = [inputShape.at(-1)!];
    const spec = specifyNorm(given, inputShape);
    const statistics: VariableSpec[] = [
      { name: 'moving_mean', shape, role: 'statistic', initializer: zeros },
      { name: 'moving_variance', shape, role: 'statistic', initializer: ones },
    ];
    return { ...spec, variables: [...spec.variables, ...frozenIf(given.trainable === false, statistics)] };
  },
  call([x], call) {
    const { core, config, variables, mode } = call;
    const [mean, variance] = variables.slice(-2) as [Tensor, Tensor];
    const learned = variables.slice(0, -2);
    const epsilon = config['epsilon'] as number;
    const channels = x!.shape.at(-1)!;
    if (mode === 'infer' || config['trainable'] === false) {
      const normal = core.mul(core.sub(x!, mean), core.rsqrt(core.add(variance, epsilon)));
      return scaled(normal, learned, call);
    }
    const isFusable = mode === 'train' && x!.rank === 4 && learned.length === 2 && epsilon >= MIN_CUDNN_EPSILON;
    const fusedResult = isFusable && fused(core, 'BatchNorm', { x, ...named(learned, config) }, { epsilon });
    if (fusedResult) return fusedResult;
    const rows = core.reshape(x!, [-1, channels]);
    if (mode === 'measure') {
      const moments = columnMoments(core, rows);
      call.measured(variables.length - 2, moments.mean);
      call.measured(variables.length - 1, moments.variance);
    }
    return core.reshape(normalized(rows, 0, learned, call), x!.shape);
  },
};

/** Layer normalization over the last axis (Ba, Kiros and Hinton, "Layer normalization", 2016). */
export const layerNormalization: Layer = {
  prefix: 'layer_normalization',
  specify: (config, inputShape) => specifyNorm(schema(inputShape.length).parse(config), inputShape),
  call([x], call) {
    const { core, variables } = call;
    const rows = core.reshape(x!, [-1, x!.shape.at(-1)!]);
    return core.reshape(normalized(rows, 1, variables, call), x!.shape);
  },
};

/** Group normalization (Wu and He, ECCV 2018). Samples are normalized independently, so it suits small batches. */
export const groupNormalization: Layer = {
  prefix: 'group_normalization',
  specify(config, inputShape) {
    const channels = inputShape.at(-1)!;
    const { groups } = z.object({ groups: z.union([z.literal(-1), dimensionSchema]).default(32) }).parse(config);
    const count = groups === -1 ? channels : groups;
    if (channels % count !== 0)
      throw invalidSetting('groups', `is ${count}, which does not divide ${channels} channels`);
    const spec = specifyNorm(schema(inputShape.length).parse(config), inputShape);
    return { ...spec, config: { groups: count, ...spec.config } };
  },
  call([x], call) {
    const { core, config, variables } = call;
    const count = x!.shape[0]!;
    const groups = config['groups'] as number;
    const epsilon = config['epsilon'] as number;
    const fusedResult = fused(core, 'NormalizeGroups', { x, ...named(variables, config) }, { groups, epsilon });
    if (fusedResult) return fusedResult;
    const channels = x!.shape.at(-1)!;
    // Transpose so that all values of one sample's group form one row.
    const apart = core.transpose(core.reshape(x!, [count, -1, groups, channels / groups]), [0, 2, 1, 3]);
    const rows = core.reshape(apart, [count * groups, -1]);
    const normal = core.reshape(normalized(rows, 1, [], call), apart.shape);
    return scaled(core.reshape(core.transpose(normal, [0, 2, 1, 3]), x!.shape), variables, call);
  },
};

function specifyNorm(given: z.infer<ReturnType<typeof schema>>, inputShape: readonly number[]): LayerSpec {
  const { epsilon, center, scale, trainable } = given;
  const shape = [inputShape.at(-1)!];
  const variables: VariableSpec[] = [
    ...(scale ? [{ name: 'gamma', shape, role: 'gain' as const, initializer: ones }] : []),
    ...(center ? [{ name: 'beta', shape, role: 'bias' as const, initializer: zeros }] : []),
  ];
  return {
    config: { epsilon, center, scale, ...(trainable === false && { trainable }) },
    outputShape: inputShape,
    variables: frozenIf(trainable === false, variables),
    savedEntries: 2 * elementCount(inputShape),
  };
}

/** Applies the layer's learned scale and shift. */
function scaled(normal: Tensor, learned: readonly Tensor[], { core, config }: LayerCall): Tensor {
  const { gain, bias } = named(learned, config);
  const wide = gain === undefined ? normal : core.mul(normal, gain);
  return bias === undefined ? wide : core.add(wide, bias);
}

function named(learned: readonly Tensor[], config: LayerCall['config']): { gain?: Tensor; bias?: Tensor } {
  const [gain, bias] = config['scale'] === true ? learned : [undefined, learned[0]];
  return { ...(gain && { gain }), ...(bias && { bias }) };
}

/** Replaces `moments`, whose WebAssembly kernel transposes the matrix, and takes longer than the rest of the model. */
function columnMoments(core: LayerCall['core'], matrix: Tensor): { mean: Tensor; variance: Tensor } {
  const columnMeans = (x: Tensor) => core.div(core.sum(x, 0), matrix.shape[0]!);
  const mean = columnMeans(matrix);
  return { mean, variance: columnMeans(core.square(core.sub(matrix, mean))) };
}

/** Normalizes a matrix to mean 0 and variance 1 along an axis, and applies the learned scale and shift. */
function normalized(matrix: Tensor, axis: 0 | 1, learned: readonly Tensor[], call: LayerCall): Tensor {
  const { core, config } = call;
  const epsilon = config['epsilon'] as number;
  const inputs = { x: matrix, ...named(learned, config) };
  const operation = axis === 0 ? 'NormalizeColumns' : 'NormalizeRows';
  return fused(core, operation, inputs, { epsilon }) ?? scaled(composed(core, matrix, axis, epsilon), learned, call);
}

/**
 * Normalizes with basic operations, for backends without a fused kernel. The gradient is in closed form, because
 * automatic differentiation would broadcast the statistics over the matrix many times.
 */
function composed(core: LayerCall['core'], matrix: Tensor, axis: 0 | 1, epsilon: number): Tensor {
  const count = matrix.shape[axis]!;
  const mean = (x: Tensor) => core.div(core.sum(x, axis, true), count);
  return core.customGrad((...given) => {
    const [x, save] = given as unknown as [Tensor, (kept: Tensor[]) => void];
    const centered = core.sub(x, mean(x));
    const inverse = core.rsqrt(core.add(mean(core.square(centered)), epsilon));
    const normal = core.mul(centered, inverse);
    save([normal, inverse]);
    const gradFunc = (dy: Tensor, saved: Tensor[]) => {
      const [normal, inverse] = saved as [Tensor, Tensor];
      const along = core.mul(normal, mean(core.mul(dy, normal)));
      return core.mul(core.sub(core.sub(dy, mean(dy)), along), inverse);
    };
    return { value: normal, gradFunc };
  })(matrix);
}
