import { isChain } from './layer-graph.ts';
import { type ModelNode, type ModelSpec, modelSpecOf } from './model-spec.ts';

/** A layer merged with the activations that follow it, reduced to the settings that affect its output. */
interface Stage {
  /** A layer name such as `dense_1`. Activations before the first layer belong to the input's stage. */
  readonly name: string;
  readonly className: string;
  readonly settings: Map<string, string>;
}

/** Settings that affect only training. */
const TRAINING_SETTINGS = ['trainable', 'deviation'];

/**
 * Describes the first difference that makes two models compute different outputs from the same weights, or returns null
 * if there is none. Reshapes are ignored, and so is whether an activation is a separate layer.
 *
 * @param names Labels for the two models, such as "in the file" and "in the run's model".
 */
export function modelDifference(
  topologies: readonly [unknown, unknown],
  names: readonly [string, string],
): string | null {
  const [first, second] = topologies.map((topology) => stagesOf(modelSpecOf(topology))) as [Stage[], Stage[]];
  const contrast = (what: string, values: readonly (string | undefined)[]) =>
    `${what} ${values.map((value, i) => `${value ?? 'none'} ${names[i]}`).join(' but ')}`;
  const longer = first.length > second.length ? first : second;
  const firstMismatch = longer.findIndex((_stage, at) => first[at]?.className !== second[at]?.className);
  if (firstMismatch >= 0) {
    const next = [first, second].map((stages) => stages[firstMismatch]?.className);
    return contrast(`the layer after ${first[firstMismatch - 1]!.name} is`, next);
  }
  for (const [at, { name, settings }] of first.entries()) {
    const others = second[at]!.settings;
    for (const setting of new Set([...settings.keys(), ...others.keys()])) {
      const values = [settings.get(setting), others.get(setting)];
      if (values[0] !== values[1]) return contrast(`${name} has ${setting}`, values);
    }
  }
  return null;
}

function stagesOf({ nodes }: ModelSpec): Stage[] {
  const stages: Stage[] = [{ name: 'the input', className: 'InputLayer', settings: new Map() }];
  /** For each node, the index of the stage that its output belongs to. */
  const places: number[] = [];
  const placeOf = (at: number) => (at === -1 ? 0 : places[at]!);
  const isPlain = isChain([{ inputs: [] }, ...nodes.map(({ inputs }) => ({ inputs: inputs.map((at) => at + 1) }))]);
  for (const node of nodes) {
    const { layer, className, inputs } = node;
    // An activation can merge into the previous layer only if nothing else uses that layer's raw output.
    const isAlone = isPlain || nodes.filter((other) => other.inputs.includes(inputs[0]!)).length === 1;
    const joins = layer.reshapes || className === 'Dropout' || (layer.activation !== undefined && isAlone);
    if (joins) {
      places.push(placeOf(inputs[0]!));
    } else {
      const from = inputs.map((at) => stages[placeOf(at)]!.name);
      places.push(stages.push(stageOf(node, isPlain ? null : from)) - 1);
    }
    activate(stages[places.at(-1)!]!, layer.activation ? layer.activation(node.config) : node.config['activation']);
  }
  // A final softmax is optional, because the loss takes logits either way.
  const last = stages[places.at(-1)!]!;
  if (!last.settings.has('activation')) last.settings.set('activation', 'softmax or none');
  return stages;
}

function stageOf({ name, className, config, inputShapes }: ModelNode, from: readonly string[] | null): Stage {
  const settings = Object.entries(config).filter(([key]) => key !== 'activation' && !TRAINING_SETTINGS.includes(key));
  const described = settings.map(([key, value]) => [key, formatSetting(value)] as const);
  const input = inputShapes.map((shape) => shape.join('x')).join(' and ');
  const inputs = from === null ? [] : [['inputs from', from.join(' and ')] as const];
  return { name, className, settings: new Map([...described, ['input', input], ...inputs]) };
}

function activate({ settings }: Stage, activation: unknown): void {
  if (activation === undefined || activation === 'linear') return;
  const before = settings.get('activation');
  settings.set('activation', before === undefined ? String(activation) : `${before}, then ${activation}`);
}

function formatSetting(value: unknown): string {
  return Array.isArray(value) ? value.join('x') : String(value);
}
