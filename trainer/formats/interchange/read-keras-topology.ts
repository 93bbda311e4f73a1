import * as z from 'zod';
import { type GraphLayer, withoutLayers } from '../../models/layer-graph.ts';
import { graphOf } from '../../models/model-spec.ts';

/** A model architecture saved by Keras 2, Keras 3 or TensorFlow.js. */
export interface KerasTopology {
  /** The layers, converted for `specifyGraph`. */
  readonly graph: readonly GraphLayer[];
  /** The layers after the input layer, with their original names and configs. */
  readonly layers: readonly GraphLayer[];
  /** Training-only features that the import dropped, such as "dropout" or "noise". */
  readonly trainedWith: readonly string[];
}

/** Whether a file is the model to train, or only supplies weights. */
export type ModelUse = 'training' | 'weights';

/** Unsupported layers that can be dropped because they do nothing at inference time. */
const trainingOnly: ReadonlyMap<string, string> = new Map([
  ['SpatialDropout2D', 'dropout'],
  ['AlphaDropout', 'dropout'],
  ['GaussianDropout', 'dropout'],
  ['GaussianNoise', 'noise'],
  ['ActivityRegularization', 'regularizers'],
]);

const record = z.record(z.string(), z.unknown());
const layerSchema = z.looseObject({ class_name: z.string(), config: record });
/** Converts a Keras 3 tensor reference to the Keras 2 form. */
const tensorSchema = z
  .object({ config: z.object({ keras_history: z.tuple([z.string(), z.number(), z.number()]) }) })
  .transform(({ config }) => [...config.keras_history, {}]);
/** One call of a layer. Keras 3 records the call's arguments, and Keras 2 records only the input tensors. */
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
  // Keras 3 does not wrap a single output in a list.
  output_layers: z.union([z.tuple([z.string()], z.unknown()).transform((wire) => [wire]), z.unknown()]).optional(),
});
const modelSchema = z.object({
  class_name: z.string(),
  // Early versions of Keras store a Sequential model as a bare list of layers.
  config: z.union([z.array(z.unknown()).transform((layers) => ({ layers })), z.unknown()]).pipe(configSchema),
});

/**
 * Parses the `modelTopology` of a `model.json`. Dtypes and the batch size are ignored.
 *
 * @param use With `weights`, training-only features are dropped. With `training`, they stay, so that `specifyGraph` refuses them.
 * @throws ZodError if the value is not a model, or CONFIG_INVALID if its layers do not form a valid graph
 */
export function readKerasTopology(modelTopology: unknown, use: ModelUse): KerasTopology {
  const { model_config = modelTopology } = record.parse(modelTopology);
  const { class_name, config } = modelSchema.parse(model_config);
  const given = graphOf({ class_name, config });
  const trainedWith = given.flatMap((layer) => trainingOnly.get(layer.className) ?? regularizersOf(layer));
  const graph =
    use === 'training'
      ? given
      : withoutLayers(given, ({ className }) => trainingOnly.has(className)).map(withoutRegularizers);
  const first = graph[0]!;
  const batchShape = first.config['batch_shape'] ?? first.config['batch_input_shape'] ?? config['build_input_shape'];
  const shape = Array.isArray(batchShape) ? [null, ...batchShape.slice(1)] : batchShape;
  // If the shape is missing, leave it unset so that validation of the first layer reports the error.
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

function withoutRegularizers(layer: GraphLayer): GraphLayer {
  return { ...layer, config: Object.fromEntries(Object.entries(layer.config).filter(([key]) => !isRegularizer(key))) };
}

/** Converts a layer's class name and config to their TensorFlow.js equivalents. */
function inTensorFlowJs({ className, config: settings, inputs }: GraphLayer): GraphLayer {
  const { negative_slope: slope, max_value, threshold } = settings;
  const leaks =
    className === 'LeakyReLU' || (className === 'ReLU' && Boolean(slope) && max_value == null && !threshold);
  if (!leaks || slope === undefined) return { className, config: settings, inputs };
  const leaky = { name: settings['name'], alpha: slope, batch_input_shape: settings['batch_input_shape'] };
  return { className: 'LeakyReLU', config: leaky, inputs };
}
