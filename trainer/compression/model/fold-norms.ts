import type { StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { encodeFixed16 } from '../../formats/mur/sixteen-bits.ts';
import type { GraphLayer } from '../../models/layer-graph.ts';
import { elementCount } from '../../models/layers/layer.ts';
import { isReparameterized } from '../../models/layers/reparameterized-weights.ts';
import { type ModelNode, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';

/** A model's topology and tensors, as saved in a file. */
export interface StoredModel {
  readonly topology: Topology;
  /** The tensors, in layout order. */
  readonly tensors: readonly StoredTensor[];
}

interface StoredLayer extends GraphLayer {
  readonly tensors: readonly StoredTensor[];
}

/** A batch norm at inference time: a scale and a shift per channel. */
interface Affine {
  readonly factors: Float32Array;
  readonly shifts: Float32Array;
}

/** Layers that a batch norm can be folded into. Their last weight tensor has one column per output channel. */
const FOLDABLE_LAYERS = ['Dense', 'Conv2D', 'DepthwiseConv2D', 'SeparableConv2D'];

/**
 * Folds each batch norm into the weights and bias of the preceding layer. Outputs are unchanged apart from rounding.
 *
 * Folding is not possible if those weights are quantized (scaling would break their levels) or if another layer also
 * uses the output. The batch norm then becomes a 1x1 depthwise convolution, with two parameters per channel instead of
 * four.
 *
 * @param mayFold Decides for a batch norm that would otherwise start at this index of the result's nodes.
 */
export function foldNorms(
  model: StoredModel,
  mayFold = (_index: number, _shape: readonly number[]) => true,
): StoredModel {
  const { nodes, inputShape, layout } = modelSpecOf(model.topology);
  if (!layout.tensors.some(({ role }) => role === 'statistic')) return model;
  const input = { className: 'InputLayer', config: { batch_input_shape: [null, ...inputShape] }, inputs: [] };
  const layers: StoredLayer[] = [{ ...input, tensors: [] }];
  /** For each original node, the index of the new layer that produces its output. */
  const places: number[] = [];
  for (const node of nodes) {
    const { className, name, config, outputShape } = node;
    const inputs = node.inputs.map((at) => (at === -1 ? 0 : places[at]!));
    // Tied weights are stored with the layer that owns them.
    const tensors = 'tied_to' in config ? [] : node.variables.map((at) => model.tensors[at]!);
    if (className !== 'BatchNormalization') {
      places.push(layers.push({ className, config: { ...config, name }, inputs, tensors }) - 1);
      continue;
    }
    let at = inputs[0]!;
    const affine = affineOf(config, tensors);
    if (isOnlyConsumer(node, nodes) && canFoldInto(layers[at]!) && mayFold(layers.length - 1, outputShape)) {
      layers[at] = foldInto(layers[at]!, affine);
    } else {
      for (const layer of pixelwise(affine, outputShape, config['trainable']))
        at = layers.push({ ...layer, inputs: [at] }) - 1;
    }
    places.push(at);
  }
  return { topology: specifyGraph(layers).topology, tensors: layers.flatMap((layer) => layer.tensors) };
}

/** Folds the batch norms of a topology in the way in which those of a saved model were, which depended on its weights. */
export function foldedLike(topology: unknown, saved: Topology): Topology {
  const spec = modelSpecOf(topology);
  const { nodes } = modelSpecOf(saved);
  const tensors = spec.layout.tensors.map(({ size }) => new Float32Array(size).fill(Math.PI));
  return foldNorms({ topology: spec.topology, tensors }, (index, shape) => {
    const node = nodes[shape.length === 3 ? index : index + 1];
    return node?.className !== 'DepthwiseConv2D' || `${node.config['kernel_size']}` !== '1,1';
  }).topology;
}

function affineOf(config: ModelNode['config'], tensors: readonly StoredTensor[]): Affine {
  const values = tensors.map((tensor) =>
    tensor instanceof Float32Array
      ? tensor
      : Float32Array.from(tensor.codes, (code) => (code === 0 ? 0 : tensor.codebook[code - 1]!)),
  );
  const [means, variances] = values.slice(-2) as [Float32Array, Float32Array];
  const gains = config['scale'] === true ? values[0] : undefined;
  const biases = config['center'] === true ? values.at(-3) : undefined;
  const factors = variances.map((variance, i) => (gains?.[i] ?? 1) / Math.sqrt(variance + Number(config['epsilon'])));
  return { factors, shifts: means.map((mean, i) => (biases?.[i] ?? 0) - mean * factors[i]!) };
}

/** Returns whether no other layer uses the output or the weights of this node's input layer. */
function isOnlyConsumer({ inputs: [from] }: ModelNode, nodes: readonly ModelNode[]): boolean {
  const before = nodes[from!];
  const sharesWeights = (other: ModelNode) =>
    other !== before && other.variables.some((at) => before!.variables.includes(at));
  return (
    before !== undefined &&
    !nodes.some(sharesWeights) &&
    nodes.filter(({ inputs }) => inputs.includes(from!)).length === 1
  );
}

function canFoldInto({ className, config, tensors }: StoredLayer): boolean {
  const isPlain = config['activation'] === 'linear' && config['lora_rank'] === undefined && !isReparameterized(config);
  return FOLDABLE_LAYERS.includes(className) && isPlain && !tensors.some(isQuantized);
}

function isQuantized(tensor: StoredTensor): boolean {
  return !(tensor instanceof Float32Array) || encodeFixed16(tensor) !== null;
}

function foldInto(layer: StoredLayer, { factors, shifts }: Affine): StoredLayer {
  const channels = factors.length;
  const tensors = [...(layer.tensors as readonly Float32Array[])];
  const bias = layer.config['use_bias'] === true ? tensors.pop()! : new Float32Array(channels);
  const kernel = tensors.pop()!.map((weight, i) => weight * factors[i % channels]!);
  const shifted = bias.map((value, i) => value * factors[i]! + shifts[i]!);
  return { ...layer, config: { ...layer.config, use_bias: true }, tensors: [...tensors, kernel, shifted] };
}

/** Expresses a per-channel affine transform as a 1x1 depthwise convolution, with reshapes for non-image inputs. */
function pixelwise(
  { factors, shifts }: Affine,
  shape: readonly number[],
  trainable: unknown,
): Omit<StoredLayer, 'inputs'>[] {
  const convolution = {
    className: 'DepthwiseConv2D',
    config: { kernel_size: 1, trainable },
    tensors: [factors, shifts],
  };
  if (shape.length === 3) return [convolution];
  const reshape = (target_shape: readonly number[]) => ({
    className: 'Reshape',
    config: { target_shape },
    tensors: [],
  });
  return [reshape([elementCount(shape) / factors.length, 1, factors.length]), convolution, reshape(shape)];
}
