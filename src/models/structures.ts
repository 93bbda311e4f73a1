import { MurmurError } from '../support/errors.ts';
import { registered } from '../support/registered.ts';
import type { GraphLayer } from './layer-graph.ts';
import { isMadeKernel } from './layers/reparameterized-weights.ts';
import { type ModelNode, modelSpecOf, specifyGraph, type Topology } from './model-spec.ts';

/** Layers in a row that stand in the place of one, given the last dimension of its input; null where it stays. */
type Replace = (node: ModelNode, inputs: number) => Omit<GraphLayer, 'inputs'>[] | null;

/** What stands for a kernel has this share of its entries. */
const SHARE = 1 / 4;
/** Kernels of a lower rank lose too much. */
const LEAST_RANK = 8;

/**
 * A kernel as the product of two thin ones (Denil et al., Predicting Parameters in Deep Learning, NIPS 2013). Their product begins as a whole
 * kernel does, and they as large as each other: the gradient of one grows with the other.
 */
const lowRank: Replace = ({ className, config }, inputs) => {
  const units = Number(config['units']);
  const rank = Math.floor((SHARE * inputs * units) / (inputs + units));
  if (className !== 'Dense' || !isPlain(config) || !(rank >= LEAST_RANK)) return null;
  const both = Math.sqrt(2 / (inputs * rank));
  const [first, second] = [inputs, units].map((side) => Math.sqrt(side) + Math.sqrt(rank));
  return [
    { className, config: { units: rank, use_bias: false, deviation: Math.sqrt((both * second!) / first!) } },
    { className, config: { ...config, deviation: Math.sqrt((both * first!) / second!) } },
  ];
};

/** Picture layers of fewer channels, such as the first, have little to save. */
const LEAST_CHANNELS = 4;

/** A filter for each channel and a mixture of them, in the place of filters over all channels (Howard et al., MobileNets, 2017). */
const separable: Replace = ({ className, config }, inputs) => {
  const isWindow = className === 'Conv2D' && (config['kernel_size'] as number[]).some((side) => side > 1);
  if (!isWindow || inputs < LEAST_CHANNELS) return null;
  const { deviation: _, ...others } = config;
  return [{ className: 'SeparableConv2D', config: others }];
};

/** Entries of a kernel from which on it is worth to share them. */
const LEAST_SHARED = 2 ** 12;

/** A kernel whose entries share values that a hash deals out. */
const hashed: Replace = ({ className, config }, inputs) => {
  const entries = inputs * Number(config['units']);
  if (className !== 'Dense' || !isPlain(config) || !(entries >= LEAST_SHARED)) return null;
  return [{ className, config: { ...config, hashed_to: Math.floor(SHARE * entries) } }];
};

/** The weights of each output as a direction and a length. */
const weightNorm: Replace = ({ className, config }) => {
  if (!['Dense', 'Conv2D'].includes(className) || !isPlain(config)) return null;
  return [{ className, config: { ...config, weight_norm: true } }];
};

/** Half of the filters, in the place of all: the others are their opposites. */
const crelu: Replace = ({ className, config }) => {
  if (className !== 'Conv2D' || !isPlain(config) || Number(config['filters']) % 2 === 1) return null;
  return [{ className, config: { ...config, paired: true } }];
};

function isPlain(config: ModelNode['config']): boolean {
  return !('lora_rank' in config || isMadeKernel(config));
}

/** Other ways to build a network's layers, most of them of fewer parameters, by the name that a scenario's `structure` gives. */
export const structures = new Map<string, Replace>([
  ['low-rank', lowRank],
  ['separable', separable],
  ['hashed', hashed],
  ['weight-norm', weightNorm],
  ['crelu', crelu],
]);

/** The last dimension of what a layer takes. */
function givenTo({ inputs: [first] }: ModelNode, nodes: readonly ModelNode[], inputShape: readonly number[]): number {
  return (nodes[first!]?.outputShape ?? inputShape).at(-1)!;
}

/** A network with a structure in the place of its own. Throws CONFIG_INVALID where there is none of that name, or nothing to change. */
export function restructured(topology: Topology, name: string): Topology {
  const replace = registered(structures, name, 'structure');
  const { nodes, inputShape } = modelSpecOf(topology);
  if (nodes.every((node) => replace(node, givenTo(node, nodes, inputShape)) === null)) {
    const problem = `${name} would change no layer of this model`;
    const hint = 'leave it out, or choose another';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'structure', problem, hint });
  }
  const layers: GraphLayer[] = [
    { className: 'InputLayer', config: { batch_input_shape: [null, ...inputShape] }, inputs: [] },
  ];
  /** Where each node's output comes from now. */
  const places: number[] = [];
  for (const node of nodes) {
    let inputs = node.inputs.map((at) => (at === -1 ? 0 : places[at]!));
    for (const { className, config } of replace(node, givenTo(node, nodes, inputShape)) ?? [node]) {
      inputs = [layers.push({ className, config: { ...config, name: node.name }, inputs }) - 1];
    }
    places.push(inputs[0]!);
  }
  return specifyGraph(layers).topology;
}
