import type { LayerName } from '../../models/layers/layers.ts';
import type { ModelNode, ModelSpec } from '../../models/model-spec.ts';
import type { Graph, Value } from './graph.ts';
import type { Conversion, Shape } from './layers/conversion.ts';
import { conversions } from './layers/conversions.ts';

/** A batch in the form that the first layer takes in training. */
export interface NetworkInput {
  readonly value: Value;
  readonly type: 'FLOAT' | 'INT64';
}

interface Activations extends NetworkInput {
  /** The shape of one sample, with the channels last. */
  readonly shape: Shape;
  readonly hasChannelsFirst: boolean;
}

/**
 * Adds a model's layers, and returns their output. The channels move only between layers that need them in different
 * places, so a stack of convolutions has no transposes.
 *
 * @param weights One value for each tensor of the model's layout.
 */
export function addNetwork(graph: Graph, model: ModelSpec, input: NetworkInput, weights: readonly Value[]): Value {
  const first: Activations = { ...input, shape: model.inputShape, hasChannelsFirst: false };
  const outputs: Activations[] = [];
  const variableName = (tensor: number) => model.layout.tensors[tensor]!.name.split('/').at(-1)!;
  for (const node of model.nodes) {
    const { config, outputShape, variables } = node;
    const { channels, inputType = 'FLOAT', convert } = conversionOf(node);
    const inputs = node.inputs.map((at) => (at === -1 ? first : outputs[at]!));
    const hasChannelsFirst = channels === 'either' ? inputs[0]!.hasChannelsFirst : channels === 'first';
    const values = inputs.map((each) => adapted(graph, each, inputType, hasChannelsFirst));
    const value = convert(values, {
      graph,
      config,
      weights: Object.fromEntries(variables.map((tensor) => [variableName(tensor), weights[tensor]!])),
      inputShape: inputs[0]!.shape,
      outputShape,
      hasChannelsFirst,
    });
    outputs.push({ value, type: 'FLOAT', shape: outputShape, hasChannelsFirst });
  }
  return adapted(graph, outputs.at(-1)!, 'FLOAT', false);
}

/** Whether a language model takes fewer tokens than its context, and gives the same outputs for them. */
export function takesPrefix({ nodes, inputShape }: ModelSpec): boolean {
  const isSequence = (shape: Shape) => shape.length > 1 && shape[0] === inputShape[0];
  return nodes.every((node) => isSequence(node.outputShape) && conversionOf(node).takesPrefix?.(node.config));
}

function conversionOf({ className }: ModelNode): Conversion {
  return conversions[className as LayerName];
}

/** Gives activations the type and the order of axes that a layer needs. */
function adapted(graph: Graph, given: Activations, type: Activations['type'], hasChannelsFirst: boolean): Value {
  const value = given.type === type ? given.value : graph.cast(given.value, type);
  const rank = given.shape.length;
  if (given.hasChannelsFirst === hasChannelsFirst || rank === 1) return value;
  const axes = given.shape.map((_, axis) => axis + 1);
  return graph.transpose(value, hasChannelsFirst ? [0, rank, ...axes.slice(0, -1)] : [0, ...axes.slice(1), 1]);
}
