import { configError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import type { GraphLayer } from './layer-graph.ts';
import { isReparameterized } from './layers/reparameterized-weights.ts';
import { type ModelNode, modelSpecOf, specifyGraph, type Topology } from './model-spec.ts';

/** Returns the layers that replace `node`, or null to keep it. `inputs` is the last dimension of its input. */
type Replace = (node: ModelNode, inputs: number) => Omit<GraphLayer, 'inputs'>[] | null;

/** A replacement has this fraction of the original weight matrix's parameters. */
const SIZE_FRACTION = 1 / 4;
/** The minimum rank of a factorization. Lower ranks lose too much accuracy. */
const MIN_RANK = 8;

/**
 * Factors a weight matrix into two low-rank matrices (Denil et al., "Predicting Parameters in Deep Learning", NIPS
 * 2013). Their product has the usual initial variance. The factors start with equal norms, because the gradient of each
 * scales with the other.
 */
const lowRank: Replace = ({ className, config }, inputs) => {
  const units = Number(config['units']);
  const rank = Math.floor((SIZE_FRACTION * inputs * units) / (inputs + units));
  if (className !== 'Dense' || !isPlain(config) || !(rank >= MIN_RANK)) return null;
  const both = Math.sqrt(2 / (inputs * rank));
  const [first, second] = [inputs, units].map((side) => Math.sqrt(side) + Math.sqrt(rank));
  return [
    { className, config: { units: rank, use_bias: false, deviation: Math.sqrt((both * second!) / first!) } },
    { className, config: { ...config, deviation: Math.sqrt((both * first!) / second!) } },
  ];
};

/** Convolutions with fewer input channels, such as the first layer, are too small to be worth replacing. */
const MIN_CHANNELS = 4;

/** Replaces a convolution with a depthwise separable convolution (Howard et al., "MobileNets", 2017). */
const separable: Replace = ({ className, config }, inputs) => {
  const isWindow = className === 'Conv2D' && (config['kernel_size'] as number[]).some((side) => side > 1);
  if (!isWindow || inputs < MIN_CHANNELS) return null;
  const { deviation: _, ...others } = config;
  return [{ className: 'SeparableConv2D', config: others }];
};

/** Smaller weight matrices are not worth hashing. */
const MIN_HASHED_ENTRIES = 2 ** 12;

/** Makes the weights of a dense layer share values through the hashing trick. */
const hashed: Replace = ({ className, config }, inputs) => {
  const entries = inputs * Number(config['units']);
  if (className !== 'Dense' || !isPlain(config) || !(entries >= MIN_HASHED_ENTRIES)) return null;
  return [{ className, config: { ...config, hashed_to: Math.floor(SIZE_FRACTION * entries) } }];
};

/** Applies weight normalization to dense and convolution layers. */
const weightNorm: Replace = ({ className, config }) => {
  if (!['Dense', 'Conv2D'].includes(className) || !isPlain(config)) return null;
  return [{ className, config: { ...config, weight_norm: true } }];
};

/** Trains half of a convolution's filters and uses their negations as the other half. */
const crelu: Replace = ({ className, config }) => {
  if (className !== 'Conv2D' || !isPlain(config) || Number(config['filters']) % 2 === 1) return null;
  return [{ className, config: { ...config, paired: true } }];
};

function isPlain(config: ModelNode['config']): boolean {
  return !('lora_rank' in config || isReparameterized(config));
}

/** Layer reparameterizations, keyed by the scenario's `structure` field. Most reduce the number of parameters. */
export const structures = new Map<string, Replace>([
  ['low-rank', lowRank],
  ['separable', separable],
  ['hashed', hashed],
  ['weight-norm', weightNorm],
  ['crelu', crelu],
]);

/** Applies the named structure to a model. Throws CONFIG_INVALID if the name is unknown or no layer would change. */
export function restructured(topology: Topology, name: string): Topology {
  const replace = lookUpRegistered(structures, name, 'structure');
  const { nodes, inputShape } = modelSpecOf(topology);
  if (nodes.every((node) => replace(node, node.inputShapes[0]!.at(-1)!) === null)) {
    const problem = `${name} does not apply to any layer of this model`;
    const hint = 'remove the structure field or choose another structure';
    throw configError('structure', problem, hint);
  }
  const layers: GraphLayer[] = [
    { className: 'InputLayer', config: { batch_input_shape: [null, ...inputShape] }, inputs: [] },
  ];
  /** For each original node, the index of the new layer that produces its output. */
  const places: number[] = [];
  for (const node of nodes) {
    let inputs = node.inputs.map((at) => (at === -1 ? 0 : places[at]!));
    for (const { className, config } of replace(node, node.inputShapes[0]!.at(-1)!) ?? [node]) {
      inputs = [layers.push({ className, config: { ...config, name: node.name }, inputs }) - 1];
    }
    places.push(inputs[0]!);
  }
  return specifyGraph(layers).topology;
}
