import * as z from 'zod';
import { isTrainable, type Layout, layoutOf, type VariableSpec } from '../../src/config/variable-layout.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import { formatCount } from '../../src/support/format.ts';
import { type GraphLayer, isChain, layerGraph, MAX_LAYERS } from './layer-graph.ts';
import { elementCount, type Layer, type LayerSpec, outputShapeSchema, shapeSchema } from './layers/layer.ts';
import { layers } from './layers/layers.ts';
import { refuseRegularizers, withInitializer } from './weight-options.ts';

/** Maximum number of parameters in a model. Its file then stays below 2 GiB, and AdamW's state below 4 GiB. */
export const MAX_PARAMETERS = 3 * 2 ** 27;

/** Maximum multiply-adds in the forward pass of one sample. The largest model takes that for about 2,000 tokens. */
export const MAX_MULTIPLY_ADDS = 2 ** 40;

/**
 * A model architecture in the Keras JSON format. A chain of layers is `Sequential`. Any other graph is `Functional`,
 * and each layer lists its inputs in `inbound_nodes`.
 */
export type Topology = {
  readonly class_name: 'Sequential' | 'Functional';
  readonly config: {
    readonly name: string;
    readonly layers: readonly TopologyLayer[];
    readonly [key: string]: unknown;
  };
};

export interface TopologyLayer {
  readonly class_name: string;
  readonly config: { readonly name: string; readonly [setting: string]: unknown };
}

/** One layer of a model, with its validated settings and inferred shapes. */
export interface ModelNode {
  readonly name: string;
  readonly className: string;
  readonly layer: Layer;
  readonly config: LayerSpec['config'];
  /** Indices into `ModelSpec.nodes`, or -1 for the model's input. */
  readonly inputs: readonly number[];
  readonly inputShapes: readonly (readonly number[])[];
  readonly outputShape: readonly number[];
  /** Indices into the layout's tensors. */
  readonly variables: readonly number[];
  /** Whether any earlier layer is trainable. */
  readonly needsInputGradient: boolean;
}

/** A static description of a model, derived from its topology without loading TensorFlow.js. */
export interface ModelSpec {
  /** The canonical topology: no initializers or versions, layers named by type and number, and logits as output. */
  readonly topology: Topology;
  /** Shape of one sample. */
  readonly inputShape: readonly number[];
  /** Shape of the output for one sample. A classifier outputs logits. */
  readonly outputShape: readonly number[];
  /** All layers except the input, in topological order. */
  readonly nodes: readonly ModelNode[];
  readonly layout: Layout;
  /** Multiply-adds in the forward pass of one sample. */
  readonly multiplyAdds: number;
  /** An estimate of the peak memory that the activations of one sample take in a training step, without attention scores. */
  readonly activationBytes: number;
  /** The most attention scores that a layer computes for one sample. */
  readonly attentionScores: number;
}

/**
 * Validates an untrusted topology and infers its shapes and parameters without allocating any weights. Accepts the
 * output of `LayersModel.toJSON(null, false)` for models built from the layers in `layers.ts`. Only normal initializers
 * are kept (see `withInitializer`), and a final softmax is removed because the loss takes logits. Throws CONFIG_INVALID.
 */
export function modelSpecOf(topology: unknown): ModelSpec {
  const known = typeof topology === 'object' && topology !== null ? specs.get(topology) : undefined;
  if (known !== undefined) return known;
  const spec = specifyGraph(graphOf(topology));
  specs.set(topology as object, spec);
  return spec;
}

/** A cache, because the spec of the same topology is requested many times. */
const specs = new WeakMap<object, ModelSpec>();

/** Returns a topology's layers in topological order, without validating their settings. Throws CONFIG_INVALID. */
export function graphOf(topology: unknown): readonly GraphLayer[] {
  return checked('the topology', () => layerGraph(topology), TOPOLOGY_HINT);
}

/** Like `modelSpecOf`, but takes a layer graph. */
export function specifyGraph(graph: readonly GraphLayer[]): ModelSpec {
  const { inputShape, rest } = splitInput(withoutLastSoftmax(graph));
  const nodes: ModelNode[] = [];
  const variables: VariableSpec[] = [];
  const numbers = new Map<string, number>();
  const names = new Map<unknown, number>();
  let parameters = 0;
  let multiplyAdds = 0;
  const specs: LayerSpec[] = [];
  for (const given of rest) {
    const { className, config, inputs } = given;
    const layer = layers.get(className);
    if (!layer) throw unsupportedLayer(className, config['name']);
    const number = (numbers.get(layer.prefix) ?? 0) + 1;
    numbers.set(layer.prefix, number);
    const name = `${layer.prefix}_${number}`;
    const where = `layer ${givenName(config['name']) ?? name} (${className})`;
    if (inputs.length > 1 && !layer.merges) {
      throw invalidTopology(`${where} has several inputs`, 'merge them with Add, Multiply or Concatenate first');
    }
    refuseRegularizers(where, config);
    const shapes = inputs.map((input) => (input === -1 ? inputShape : nodes[input]!.outputShape));
    const spec: LayerSpec = checked(
      where,
      () => layer.specify(withInitializer(config), shapes[0]!, ...shapes.slice(1)),
      LAYER_HINT,
    );
    checked(`${where}, output`, () => outputShapeSchema.parse(spec.outputShape), LAYER_HINT);
    specs.push(spec);
    const first = variables.length;
    for (const variable of spec.variables) {
      variables.push({ ...variable, name: `${name}/${variable.name}` });
      parameters += elementCount(variable.shape);
    }
    if (parameters > MAX_PARAMETERS) {
      throw invalidTopology(
        `the model exceeds the limit of ${MAX_PARAMETERS} parameters at layer ${name}`,
        'use fewer units',
      );
    }
    multiplyAdds += spec.multiplyAdds ?? 0;
    if (multiplyAdds > MAX_MULTIPLY_ADDS) {
      throw invalidTopology(
        `the model exceeds the limit of ${MAX_MULTIPLY_ADDS} multiply-adds per sample at layer ${name}`,
        'use fewer filters or units',
      );
    }
    const own = spec.variables.map((_, place) => first + place);
    const tiedNode = spec.tiedShape && nodes[names.get(spec.config['tied_to']) ?? -1];
    if (spec.tiedShape && variables[tiedNode?.variables[0] ?? -1]?.shape.join() !== spec.tiedShape.join()) {
      const problem = `${where}: tied_to must name an earlier layer with weights of shape [${spec.tiedShape}]`;
      throw invalidTopology(problem, LAYER_HINT);
    }
    names.set(givenName(config['name']) ?? name, nodes.length);
    nodes.push({
      name,
      className,
      layer,
      config: tiedNode ? { ...spec.config, tied_to: tiedNode.name } : spec.config,
      inputs,
      inputShapes: shapes,
      outputShape: spec.outputShape,
      variables: tiedNode ? [tiedNode.variables[0]!] : own,
      needsInputGradient: inputs.some((at) => at >= 0 && learnsUpTo(nodes[at]!, variables)),
    });
  }
  if (nodes.length === 0 || !variables.some(isTrainable)) {
    throw invalidTopology('the model has no trainable parameters', 'add a dense layer');
  }
  return {
    topology: canonical(nodes, inputShape),
    inputShape,
    outputShape: nodes.at(-1)!.outputShape,
    nodes,
    layout: layoutOf(variables),
    multiplyAdds,
    activationBytes: activationBytesOf(specs),
    attentionScores: specs.reduce((most, { attentionScores = 0 }) => Math.max(most, attentionScores), 0),
  };
}

/** Adds up what all layers keep for the backward pass, and four temporaries of the size of the largest output. */
function activationBytesOf(specs: readonly LayerSpec[]): number {
  let [saved, largest] = [0, 0];
  for (const { config, outputShape, savedEntries } of specs) {
    const output = elementCount(outputShape);
    const isLinear = (config['activation'] ?? 'linear') === 'linear';
    saved += savedEntries ?? (isLinear ? output : 3 * output);
    largest = Math.max(largest, output);
  }
  return Float32Array.BYTES_PER_ELEMENT * (saved + 4 * largest);
}

function learnsUpTo({ needsInputGradient, variables: own }: ModelNode, variables: readonly VariableSpec[]): boolean {
  return needsInputGradient || own.some((place) => isTrainable(variables[place]!));
}

function canonical(nodes: readonly ModelNode[], inputShape: readonly number[]): Topology {
  const input = { class_name: 'InputLayer', config: { name: 'input', batch_input_shape: [null, ...inputShape] } };
  const behind = nodes.map(({ className, name, config }) => ({ class_name: className, config: { name, ...config } }));
  if (isChain([{ inputs: [] }, ...nodes.map(({ inputs }) => ({ inputs: inputs.map((at) => at + 1) }))])) {
    return { class_name: 'Sequential', config: { name: 'model', layers: [input, ...behind] } };
  }
  const wireOf = (at: number) => [at === -1 ? 'input' : nodes[at]!.name, 0, 0];
  const wired = behind.map((layer, place) => ({
    ...layer,
    name: layer.config.name,
    inbound_nodes: [nodes[place]!.inputs.map((at) => [...wireOf(at), {}])],
  }));
  return {
    class_name: 'Functional',
    config: {
      name: 'model',
      layers: [{ ...input, name: 'input', inbound_nodes: [] }, ...wired],
      input_layers: [wireOf(-1)],
      output_layers: [wireOf(nodes.length - 1)],
    },
  };
}

/** Reads the input shape from the input layer or the first layer. In the remaining layers, the input has index -1. */
function splitInput(graph: readonly GraphLayer[]): { inputShape: number[]; rest: readonly GraphLayer[] } {
  const [first, ...others] = graph;
  if (!first) throw invalidTopology('the model has only a softmax layer', 'start with an input layer');
  if (first.className !== 'InputLayer' && !layers.has(first.className)) {
    throw unsupportedLayer(first.className, first.config['name']);
  }
  const batched = z.object({
    batch_input_shape: z.tuple([z.null('the batch size must be null')], z.unknown()),
    dtype: z.enum(['float32', 'int32']).optional(),
  });
  const inputShape = checked(
    'the first layer',
    () => shapeSchema.parse(batched.parse(first.config).batch_input_shape.slice(1)),
    'set the shape of one sample, such as inputShape: [28, 28, 1]',
  );
  if (first.className !== 'InputLayer') return { inputShape, rest: [{ ...first, inputs: [-1] }, ...others] };
  return { inputShape, rest: others.map((layer) => ({ ...layer, inputs: layer.inputs.map((at) => at - 1) })) };
}

function withoutLastSoftmax(graph: readonly GraphLayer[]): readonly GraphLayer[] {
  const last = graph.at(-1)!;
  const others = graph.slice(0, -1);
  // The softmax's input becomes the output, so it must be the last remaining layer.
  if (last.className === 'Softmax' && last.inputs.every((at) => at === others.length - 1)) return others;
  if (last.config['activation'] !== 'softmax') return graph;
  return [...others, { ...last, config: { ...last.config, activation: 'linear' } }];
}

const TOPOLOGY_HINT = 'pass a tf.LayersModel with one input and one output, or the result of its toJSON(null, false)';
const LAYER_HINT = "fix the layer's settings";

/** Hints for common layer types that are not supported. */
const unsupportedHints: ReadonlyMap<string, string> = new Map([
  ['Sequential', 'move the layers of the nested model into the outer model'],
  ['Functional', 'move the layers of the nested model into the outer model'],
  ['Model', 'move the layers of the nested model into the outer model'],
  ['Rescaling', 'remove it, because data sets already scale their pixels'],
]);

function unsupportedLayer(className: string, name: unknown): MurmurError {
  const given = givenName(name);
  const layer = given === null ? `a layer of class ${className}` : `layer ${given} of class ${className}`;
  const hint = unsupportedHints.get(className) ?? `the supported layers are ${[...layers.keys()].join(', ')}`;
  return invalidTopology(`${layer} is not supported`, hint);
}

/** Returns a layer's name from the topology, or null if it is not safe to print. */
function givenName(name: unknown): string | null {
  return typeof name === 'string' && /^[\w./:-]{1,64}$/.test(name) ? name : null;
}

/** Runs `check` and converts a `ZodError` into a one-line CONFIG_INVALID error. */
function checked<T>(where: string, check: () => T, hint: string): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof z.ZodError)) throw error;
    const [issue] = error.issues;
    const path = issue!.path.join('.');
    if (path === 'config.layers' && issue!.code === 'too_big')
      throw invalidTopology(
        `the model has more than the limit of ${formatCount(MAX_LAYERS)} layers`,
        'use fewer layers',
      );
    throw invalidTopology(`${where}: ${path ? `${path}: ` : ''}${issue!.message}`, hint);
  }
}

function invalidTopology(problem: string, hint: string): MurmurError {
  return configError('model.topology', problem, hint);
}
