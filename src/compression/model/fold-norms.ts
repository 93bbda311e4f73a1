import type { GraphLayer } from '../../models/layer-graph.ts';
import { entriesOf } from '../../models/layers/layer.ts';
import { isMadeKernel } from '../../models/layers/reparameterized-weights.ts';
import { type ModelNode, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';
import type { ShippedTensor } from './coded-tensor.ts';

/** A network as a file holds it. */
export interface StoredNetwork {
  readonly topology: Topology;
  /** One for each of the topology's layout. */
  readonly tensors: readonly ShippedTensor[];
}

interface StoredLayer extends GraphLayer {
  readonly tensors: readonly ShippedTensor[];
}

/** What a batch norm does once its statistics are known: a factor and a shift for each channel. */
interface Affine {
  readonly factors: Float32Array;
  readonly shifts: Float32Array;
}

/** Their last kernel has a column for each channel that they give, and their bias comes behind it. */
const COLUMNS = ['Dense', 'Conv2D', 'DepthwiseConv2D', 'SeparableConv2D'];

/**
 * A trained network without its batch norms, which gives the same but for rounding. Each norm goes into the kernel and the bias before it.
 * Where that kernel has few values, of which factors would make many, and where others take its output, too, a convolution of single
 * pixels does what the norm did, with two numbers a channel in the place of four.
 */
export function foldNorms(network: StoredNetwork): StoredNetwork {
  const { nodes, inputShape, layout } = modelSpecOf(network.topology);
  if (!layout.tensors.some(({ role }) => role === 'statistic')) return network;
  const input = { className: 'InputLayer', config: { batch_input_shape: [null, ...inputShape] }, inputs: [] };
  const layers: StoredLayer[] = [{ ...input, tensors: [] }];
  /** Where each node's output comes from now. */
  const places: number[] = [];
  for (const node of nodes) {
    const { className, name, config, outputShape } = node;
    const inputs = node.inputs.map((at) => (at === -1 ? 0 : places[at]!));
    // Borrowed ones are another layer's.
    const tensors = 'tied_to' in config ? [] : node.variables.map((at) => network.tensors[at]!);
    if (className !== 'BatchNormalization') {
      places.push(layers.push({ className, config: { ...config, name }, inputs, tensors }) - 1);
      continue;
    }
    let at = inputs[0]!;
    const affine = affineOf(config, tensors);
    if (isOnlyTaker(node, nodes) && takesFactors(layers[at]!)) layers[at] = withFactors(layers[at]!, affine);
    else for (const layer of pixelwise(affine, outputShape)) at = layers.push({ ...layer, inputs: [at] }) - 1;
    places.push(at);
  }
  return { topology: specifyGraph(layers).topology, tensors: layers.flatMap((layer) => layer.tensors) };
}

function affineOf(config: ModelNode['config'], tensors: readonly ShippedTensor[]): Affine {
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

/** Whether nobody else needs the output, or the kernel, of the layer before. */
function isOnlyTaker({ inputs: [from] }: ModelNode, nodes: readonly ModelNode[]): boolean {
  const before = nodes[from!];
  const borrows = (other: ModelNode) =>
    other !== before && other.variables.some((at) => before!.variables.includes(at));
  return (
    before !== undefined && !nodes.some(borrows) && nodes.filter(({ inputs }) => inputs.includes(from!)).length === 1
  );
}

function takesFactors({ className, config, tensors }: StoredLayer): boolean {
  const isPlain = config['activation'] === 'linear' && config['lora_rank'] === undefined && !isMadeKernel(config);
  return COLUMNS.includes(className) && isPlain && tensors.every((tensor) => tensor instanceof Float32Array);
}

function withFactors(layer: StoredLayer, { factors, shifts }: Affine): StoredLayer {
  const channels = factors.length;
  const tensors = [...(layer.tensors as readonly Float32Array[])];
  const bias = layer.config['use_bias'] === true ? tensors.pop()! : new Float32Array(channels);
  const kernel = tensors.pop()!.map((weight, i) => weight * factors[i % channels]!);
  const shifted = bias.map((value, i) => value * factors[i]! + shifts[i]!);
  return { ...layer, config: { ...layer.config, use_bias: true }, tensors: [...tensors, kernel, shifted] };
}

/** A factor and a shift for each channel, as a convolution, which takes pictures: others are made into one, and back. */
function pixelwise({ factors, shifts }: Affine, shape: readonly number[]): Omit<StoredLayer, 'inputs'>[] {
  const convolution = { className: 'DepthwiseConv2D', config: { kernel_size: 1 }, tensors: [factors, shifts] };
  if (shape.length === 3) return [convolution];
  const reshape = (target_shape: readonly number[]) => ({
    className: 'Reshape',
    config: { target_shape },
    tensors: [],
  });
  return [reshape([entriesOf(shape) / factors.length, 1, factors.length]), convolution, reshape(shape)];
}
