import * as z from 'zod';
import { type GraphLayer, withoutLayers } from '../../models/layer-graph.ts';
import { graphOf } from '../../models/model-spec.ts';

/** A model as Keras 2, Keras 3 or TensorFlow.js has written it down. */
export interface KerasTopology {
  /** In the form that `specifyGraph` takes. */
  readonly graph: readonly GraphLayer[];
  /** All layers behind the input, as the model has them. */
  readonly layers: readonly GraphLayer[];
  /** What acted on its training and is no part of it any more, in words. */
  readonly trainedWith: readonly string[];
}

/** Layers that pass on what they get, but in training, and that are none of ours. */
const trainingOnly: ReadonlyMap<string, string> = new Map([
  ['SpatialDropout2D', 'dropout'],
  ['AlphaDropout', 'dropout'],
  ['GaussianDropout', 'dropout'],
  ['GaussianNoise', 'noise'],
  ['ActivityRegularization', 'regularizers'],
]);

const record = z.record(z.string(), z.unknown());
const layerSchema = z.looseObject({ class_name: z.string(), config: record });
/** A tensor as Keras 3 names it, as a wire of Keras 2. */
const tensorSchema = z
  .object({ config: z.object({ keras_history: z.tuple([z.string(), z.number(), z.number()]) }) })
  .transform(({ config }) => [...config.keras_history, {}]);
/** One use of a layer: Keras 3 writes down the call, Keras 2 the wires alone. */
const useSchema = z.union([
  z.object({ args: z.array(z.unknown()), kwargs: record }).transform(({ args, kwargs }) =>
    [...args, ...Object.values(kwargs)].flat().flatMap((given) => {
      const tensor = tensorSchema.safeParse(given);
      return tensor.success ? [tensor.data] : [];
    }),
  ),
  z.array(z.unknown()),
]);
const wiredSchema = layerSchema.extend({ inbound_nodes: z.array(useSchema).optional() });
const configSchema = z.looseObject({
  layers: z.array(wiredSchema),
  // Keras 3 does not wrap a single one.
  output_layers: z.union([z.tuple([z.string()], z.unknown()).transform((wire) => [wire]), z.unknown()]).optional(),
});
const modelSchema = z.object({
  class_name: z.string(),
  // Early versions of Keras give a chain's layers and nothing else.
  config: z.union([z.array(z.unknown()).transform((layers) => ({ layers })), z.unknown()]).pipe(configSchema),
});

/**
 * Reads what `modelTopology` holds in a `model.json`. Initializers do not matter where weights are given, nor do regularizers, data
 * types and the size of batches.
 *
 * @throws ZodError where it is no model, CONFIG_INVALID where its layers form no graph
 */
export function readKerasTopology(modelTopology: unknown): KerasTopology {
  const { model_config = modelTopology } = record.parse(modelTopology);
  const { class_name, config } = modelSchema.parse(model_config);
  const given = graphOf({ class_name, config });
  const trainedWith = given.flatMap((layer) => trainingOnly.get(layer.className) ?? regularizersOf(layer));
  const graph = withoutLayers(given, ({ className }) => trainingOnly.has(className));
  const first = graph[0]!;
  const batchShape = first.config['batch_shape'] ?? first.config['batch_input_shape'] ?? config['build_input_shape'];
  const shape = Array.isArray(batchShape) ? [null, ...batchShape.slice(1)] : batchShape;
  // Without it, what stands first tells what is wrong.
  const placed = { ...first, config: { ...first.config, ...(shape !== undefined && { batch_input_shape: shape }) } };
  const hasInput = first.className === 'InputLayer';
  const layers = hasInput ? graph.slice(1) : graph;
  return {
    graph: [hasInput ? placed : inTensorFlowJs(placed), ...graph.slice(1).map(inTensorFlowJs)],
    layers,
    trainedWith: [...new Set(trainedWith)],
  };
}

function regularizersOf({ config }: GraphLayer): string[] {
  return Object.entries(config).some(([key, value]) => isRegularizer(key) && value !== null) ? ['regularizers'] : [];
}

function isRegularizer(key: string): boolean {
  return key.endsWith('_regularizer');
}

/** The layer as TensorFlow.js names it and its settings. */
function inTensorFlowJs({ className, config, inputs }: GraphLayer): GraphLayer {
  const settings = Object.fromEntries(Object.entries(config).filter(([key]) => !isRegularizer(key)));
  const { negative_slope: slope, max_value, threshold } = settings;
  const leaks =
    className === 'LeakyReLU' || (className === 'ReLU' && Boolean(slope) && max_value == null && !threshold);
  if (!leaks || slope === undefined) return { className, config: settings, inputs };
  const leaky = { name: settings['name'], alpha: slope, batch_input_shape: settings['batch_input_shape'] };
  return { className: 'LeakyReLU', config: leaky, inputs };
}
