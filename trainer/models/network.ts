import { type LayerName, layers } from './layers/layers.ts';
import type { Topology } from './model-spec.ts';

/** The symbolic output of a layer, which can be passed to other layers. */
export interface NetworkNode {
  readonly name: string;
}

type Setting = string | number | boolean | null | NetworkNode | readonly Setting[];

/** Adds a layer on top of its inputs. Takes Keras settings in either spelling, such as `num_heads` or `numHeads`. */
type AddLayer = (
  inputs: NetworkNode | readonly NetworkNode[],
  settings?: Readonly<Record<string, Setting>>,
) => NetworkNode;

/** One builder function for each supported layer, by class name. */
export type LayerCalls = Readonly<Record<LayerName, AddLayer>>;

/** A model definition that can be used as a scenario's `model`. */
export interface Network {
  readonly name: string;
  toJSON(): Topology;
}

/**
 * Defines a model with one input and one output, in the style of the Keras functional API. `build` is called once.
 *
 * ```ts
 * network([64], ({ Embedding, Dense }, tokens) =>
 *   Dense(Embedding(tokens, { inputDim: 65, outputDim: 32 }), { units: 65 }),
 * );
 * ```
 *
 * @param inputShape Shape of one sample, without the batch dimension.
 */
export function network(
  inputShape: readonly number[],
  build: (layers: LayerCalls, input: NetworkNode) => NetworkNode,
  name = 'network',
): Network {
  const input = { class_name: 'InputLayer', config: { name: 'input', batch_input_shape: [null, ...inputShape] } };
  const recorded = [{ ...input, name: 'input', inbound_nodes: [] as unknown[] }];
  const record =
    (className: string): AddLayer =>
    (inputs, settings = {}) => {
      const own = `layer_${recorded.length}`;
      const wires = [inputs].flat().map((node) => [node.name, 0, 0, {}]);
      const config = { ...Object.fromEntries(Object.entries(settings).map(inKerasTerms)), name: own };
      recorded.push({ class_name: className, name: own, config: config as never, inbound_nodes: [wires] });
      return { name: own };
    };
  const calls = Object.fromEntries([...layers.keys()].map((className) => [className, record(className)]));
  const output = build(calls as unknown as LayerCalls, { name: 'input' });
  const config = { name, layers: recorded, output_layers: [[output.name, 0, 0]] };
  return { name, toJSON: () => ({ class_name: 'Functional', config }) };
}

function inKerasTerms([key, value]: [string, Setting]): [string, unknown] {
  const isNode = typeof value === 'object' && value !== null && 'name' in value;
  return [key.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), isNode ? value.name : value];
}
