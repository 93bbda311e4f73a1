import * as z from 'zod';
import { MurmurError } from '../support/errors.ts';
import { type GraphLayer, isChain, layerGraph } from './layer-graph.ts';
import { entriesOf, type Layer, type LayerSpec, shapeSchema } from './layers/layer.ts';
import { layers } from './layers/layers.ts';
import { type Layout, layoutOf, learns, type VariableSpec } from './layout.ts';

/**
 * The most parameters of a model. A peer holds about eight vectors of four bytes each (sum, pending, replica,
 * gradient, momentum, and TensorFlow's own copies): 1 GiB at this bound.
 */
export const MAX_PARAMETERS = 2 ** 25;

/**
 * The most multiply-adds of one sample forward. A minibatch of 64 at this bound keeps one core busy for half a minute;
 * one core trains what is a hundredth of it.
 */
export const MAX_MULTIPLY_ADDS = 2 ** 30;

/**
 * A model in Keras' JSON form: plain data, the same bits in every process. A chain of layers is a `Sequential`, any other graph a
 * `Functional` model, whose layers say by `inbound_nodes` whose outputs they take.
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

/** One layer of a model, with all that is known of it without building it. */
export interface ModelNode {
  readonly name: string;
  readonly className: string;
  readonly layer: Layer;
  readonly config: LayerSpec['config'];
  /** Places in the model's nodes, -1 for the model's input. */
  readonly inputs: readonly number[];
  readonly outputShape: readonly number[];
  /** Places in the layout's tensors. */
  readonly variables: readonly number[];
  /** Whether anything before it learns. */
  readonly learnsBefore: boolean;
}

/** What is known of a model without building it. */
export interface ModelSpec {
  /** In canonical form: no initializers, no versions, layers named by kind and number, logits as output. */
  readonly topology: Topology;
  /** Shape of one sample. */
  readonly inputShape: readonly number[];
  /** Of what it gives for one sample; of a classifier they are logits. */
  readonly outputShape: readonly number[];
  /** All layers behind the input, each behind those whose outputs it takes. */
  readonly nodes: readonly ModelNode[];
  readonly layout: Layout;
  /** Of one sample, forward. */
  readonly multiplyAdds: number;
}

/**
 * Checks a topology, which is untrusted input, and works out shapes and parameters before any memory is taken.
 * Accepts what `LayersModel.toJSON(null, false)` gives for a model of the layers in `layers.ts`. Its initializers
 * are ignored (see `initialParameters`) and a last softmax is taken away, since the loss takes logits.
 * Throws `CONFIG_INVALID`.
 */
export function modelSpecOf(topology: unknown): ModelSpec {
  const known = typeof topology === 'object' && topology !== null ? specs.get(topology) : undefined;
  if (known !== undefined) return known;
  const spec = specifyGraph(graphOf(topology));
  specs.set(topology as object, spec);
  return spec;
}

/** Kept: peers, containers and simulations ask for the spec of one topology again and again. */
const specs = new WeakMap<object, ModelSpec>();

/** The layers of a topology in order, known to form a graph and nothing more. Throws `CONFIG_INVALID`. */
export function graphOf(topology: unknown): readonly GraphLayer[] {
  return checked('the topology', () => layerGraph(topology), WHOLE_HINT);
}

/** See `modelSpecOf`. */
export function specifyGraph(graph: readonly GraphLayer[]): ModelSpec {
  const { inputShape, rest } = splitInput(withoutLastSoftmax(graph));
  const nodes: ModelNode[] = [];
  const variables: VariableSpec[] = [];
  const [numbers, names] = [new Map<string, number>(), new Map<unknown, number>()];
  let [parameters, multiplyAdds] = [0, 0];
  for (const given of rest) {
    const { className, config, inputs } = given;
    const layer = layers.get(className);
    if (!layer) throw untrainable(className, config['name']);
    const number = (numbers.get(layer.prefix) ?? 0) + 1;
    numbers.set(layer.prefix, number);
    const name = `${layer.prefix}_${number}`;
    const where = `layer ${givenName(config['name']) ?? name} (${className})`;
    if (inputs.length > 1 && !layer.merges) throw refusal(`${where} merges several tensors`, LAYER_HINT);
    const shapes = inputs.map((input) => (input === -1 ? inputShape : nodes[input]!.outputShape));
    const spec: LayerSpec = checked(where, () => layer.specify(config, shapes[0]!, ...shapes.slice(1)), LAYER_HINT);
    checked(`${where}, output`, () => shapeSchema.parse(spec.outputShape), LAYER_HINT);
    const first = variables.length;
    for (const variable of spec.variables) {
      variables.push({ ...variable, name: `${name}/${variable.name}` });
      parameters += entriesOf(variable.shape);
    }
    if (parameters > MAX_PARAMETERS) {
      throw refusal(`more than ${MAX_PARAMETERS} parameters up to ${name}`, 'use fewer units');
    }
    multiplyAdds += spec.multiplyAdds ?? 0;
    if (multiplyAdds > MAX_MULTIPLY_ADDS) {
      throw refusal(
        `more than ${MAX_MULTIPLY_ADDS} multiply-adds a sample up to ${name}`,
        'use fewer filters or units',
      );
    }
    const own = spec.variables.map((_, place) => first + place);
    const lender = spec.borrows && nodes[names.get(spec.config['tied_to']) ?? -1];
    if (spec.borrows && variables[lender?.variables[0] ?? -1]?.shape.join() !== spec.borrows.join()) {
      throw refusal(`${where}: tied_to names no layer with a table of ${spec.borrows.join(' by ')}`, LAYER_HINT);
    }
    names.set(givenName(config['name']) ?? name, nodes.length);
    nodes.push({
      name,
      className,
      layer,
      config: lender ? { ...spec.config, tied_to: lender.name } : spec.config,
      inputs,
      outputShape: spec.outputShape,
      variables: lender ? [lender.variables[0]!] : own,
      learnsBefore: inputs.some((at) => at >= 0 && learnsUpTo(nodes[at]!, variables)),
    });
  }
  if (nodes.length === 0 || !variables.some(learns)) throw refusal('the model has no parameters', 'add a dense layer');
  return {
    topology: canonical(nodes, inputShape),
    inputShape,
    outputShape: nodes.at(-1)!.outputShape,
    nodes,
    layout: layoutOf(variables),
    multiplyAdds,
  };
}

function learnsUpTo({ learnsBefore, variables: own }: ModelNode, variables: readonly VariableSpec[]): boolean {
  return learnsBefore || own.some((place) => learns(variables[place]!));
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

/** The shape of one sample stands in an input layer of its own or in the first layer. The others are counted from behind it. */
function splitInput(graph: readonly GraphLayer[]): { inputShape: number[]; rest: readonly GraphLayer[] } {
  const [first, ...others] = graph;
  if (!first) throw refusal('there is no layer but the softmax', 'begin with an input layer');
  if (first.className !== 'InputLayer' && !layers.has(first.className)) {
    throw untrainable(first.className, first.config['name']);
  }
  const batched = z.object({
    batch_input_shape: z.tuple([z.null('must leave the batch size open (null)')], z.unknown()),
    dtype: z.enum(['float32', 'int32']).optional(),
  });
  const inputShape = checked(
    'the first layer',
    () => shapeSchema.parse(batched.parse(first.config).batch_input_shape.slice(1)),
    'give it the shape of one sample, such as inputShape: [28, 28, 1]',
  );
  if (first.className !== 'InputLayer') return { inputShape, rest: [{ ...first, inputs: [-1] }, ...others] };
  return { inputShape, rest: others.map((layer) => ({ ...layer, inputs: layer.inputs.map((at) => at - 1) })) };
}

function withoutLastSoftmax(graph: readonly GraphLayer[]): readonly GraphLayer[] {
  const last = graph.at(-1)!;
  const others = graph.slice(0, -1);
  // What it took is then the output; it must be the last, as it is where nothing else took it.
  if (last.className === 'Softmax' && last.inputs.every((at) => at === others.length - 1)) return others;
  if (last.config['activation'] !== 'softmax') return graph;
  return [...others, { ...last, config: { ...last.config, activation: 'linear' } }];
}

const WHOLE_HINT =
  "give a model of one input and one output: a tf.LayersModel, or its JSON as a LayersModel's toJSON(null, false) has it";
const LAYER_HINT = 'change that setting of the layer';

/** Classes that people have in their models, and what does here for them. */
const substitutes: ReadonlyMap<string, string> = new Map([
  ['Sequential', 'put the layers of the inner model straight into the outer one'],
  ['Functional', 'put the layers of the inner model straight into the outer one'],
  ['Model', 'put the layers of the inner model straight into the outer one'],
  ['Rescaling', 'leave it out: pixels come scaled from data sets'],
]);

function untrainable(className: string, name: unknown): MurmurError {
  const given = givenName(name);
  const layer = given === null ? `a layer of class ${className}` : `layer ${given} of class ${className}`;
  const hint = substitutes.get(className) ?? `use only ${[...layers.keys()].join(', ')} after the input`;
  return refusal(`${layer} cannot be trained yet`, hint);
}

/** A layer's name as the topology has it, where it is one to be read out. */
function givenName(name: unknown): string | null {
  return typeof name === 'string' && /^[\w./:-]{1,64}$/.test(name) ? name : null;
}

/** Runs `check` and turns what zod says into one line of ours. */
function checked<T>(where: string, check: () => T, hint: string): T {
  try {
    return check();
  } catch (error) {
    if (!(error instanceof z.ZodError)) throw error;
    const [issue] = error.issues;
    const path = issue!.path.join('.');
    throw refusal(`${where}: ${path ? `${path}: ` : ''}${issue!.message}`, hint);
  }
}

function refusal(problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field: 'model.topology', problem, hint });
}
