import { configError } from '../../src/support/errors.ts';
import type { ModelTensor } from '../sidecar/model-layout.ts';
import type { OptimizerLike } from './optimizer-state.ts';
import {
  type TensorLike,
  type TensorValues,
  type Values,
  type VariableLike,
  variableValues,
} from './variable-values.ts';

/** A `tf.LayersModel`. */
export interface LayersModelLike {
  readonly layers: readonly {
    readonly weights: readonly LayerWeight[];
    readonly trainableWeights: readonly LayerWeight[];
  }[];
  readonly optimizer?: OptimizerLike;
  stopTraining?: boolean;
}

interface LayerWeight {
  readonly originalName: string;
  read(): TensorLike;
}

/** A tensor of the user's loop. */
export interface LoopTensor extends Pick<ModelTensor, 'name' | 'role' | 'outputAxis'>, TensorValues {
  /** The array or variable that holds the values. */
  readonly storage: object;
}

export function sizeOf({ shape }: Pick<LoopTensor, 'shape'>): number {
  return shape.reduce((size, side) => size * side, 1);
}

/** Either a model or named tensors. */
export interface WeightSource {
  readonly model?: LayersModelLike | undefined;
  readonly tensors?: Readonly<Record<string, Float32Array | VariableLike>> | undefined;
}

/** Throws CONFIG_INVALID. */
export function listTensors({ model, tensors }: WeightSource): LoopTensor[] {
  if (model !== undefined && tensors === undefined) return tensorsOfModel(model);
  if (tensors !== undefined && model === undefined) return tensorsOfRecord(tensors);
  const hint = 'pass either a tf.LayersModel as model, or named weights as tensors';
  throw configError('model', 'exactly one source of weights is needed', hint);
}

/** Wraps named arrays and variables. Throws CONFIG_INVALID for anything else. */
function tensorsOfRecord(tensors: Readonly<Record<string, Float32Array | VariableLike>>): LoopTensor[] {
  return Object.entries(tensors).map(([name, tensor]) => {
    if (!(tensor instanceof Float32Array))
      return variableTensor(name, tensor, tensor?.trainable ? 'trainable' : 'frozen');
    return {
      name,
      role: 'trainable',
      storage: tensor,
      ...arrayValues(tensor),
      part: ({ low, high }) => arrayValues(tensor.subarray(low, high)),
      gather: async (indices) => Array.from(indices, (index) => tensor[index]!),
      addEntries(indices, values) {
        for (let k = 0; k < indices.length; k++) tensor[indices[k]!]! += values[k]!;
      },
    };
  });
}

export function arrayValues(array: Float32Array): Values {
  return { shape: [array.length], read: async () => array, write: (fill) => fill(array) };
}

/** Wraps the weights of a model. They are named by position, because TensorFlow.js numbers layers across all models. */
function tensorsOfModel({ layers }: LayersModelLike): LoopTensor[] {
  const tensors = new Map<TensorLike, LoopTensor>();
  for (const [position, layer] of layers.entries()) {
    const trainable = new Set(layer.trainableWeights);
    const counts = new Map<string, number>();
    for (const weight of layer.weights) {
      const kind = weight.originalName.split('/').at(-1)!;
      const count = counts.get(kind) ?? 0;
      counts.set(kind, count + 1);
      const name = `layers.${position}.${kind}${count === 0 ? '' : `.${count}`}`;
      const role = trainable.has(weight) ? 'trainable' : kind.startsWith('moving_') ? 'buffer' : 'frozen';
      // A layer's weight is backed by a variable, which `read` returns.
      const variable = weight.read() as VariableLike;
      if (!tensors.has(variable)) tensors.set(variable, variableTensor(name, variable, role));
    }
  }
  return [...tensors.values()];
}

function variableTensor(name: string, variable: VariableLike, role: ModelTensor['role']): LoopTensor {
  if (typeof variable?.assign !== 'function' || variable.dtype !== 'float32') {
    const hint = 'pass a Float32Array or a float32 tf.Variable';
    throw configError(`tensors.${name}`, 'has an unsupported type', hint);
  }
  const { shape } = variable;
  return {
    name,
    role,
    // TensorFlow.js keeps the outputs in the last axis.
    ...(shape.length > 1 && !/embedding|depthwise/i.test(name) && { outputAxis: 'last' }),
    storage: variable,
    ...variableValues(variable),
  };
}
