import * as z from 'zod';
import { MAX_LAYERS } from '../../models/layer-graph.ts';
import { type ModelNode, type ModelSpec, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';
import { invalidContainer } from './format.ts';

/** Twice what the longest settings of a layer take, for as many layers as a model may have. */
export const MAX_TOPOLOGY_BYTES = 128 * MAX_LAYERS;

const FIRST_WORD = 0x80;
/**
 * Pieces of topologies that are written as one byte each, from 0x80 on. They belong to the format: a new one may be added
 * behind the last, none changed. A piece comes before those that are part of it.
 */
const words = [
  ',["Dense",{"units":',
  ',["Conv2D",{"filters":',
  ',["MaxPooling2D",{}]',
  ',["MaxPooling2D",{"pool_size":[',
  ',["AveragePooling2D",{}]',
  ',["AveragePooling2D",{"pool_size":[',
  ',["GlobalAveragePooling2D",{}]',
  ',["Flatten",{}]',
  ',["Reshape",{"target_shape":[',
  ',["Activation",{"activation":"',
  ',["LeakyReLU",{',
  ',["ReLU",{',
  ',["ELU",{}]',
  ',"kernel_size":[',
  ',"strides":[',
  ',"padding":"same"',
  ',"activation":"relu"}]',
  ',"activation":"',
  ',"use_bias":false',
  ',["DepthwiseConv2D",{',
  ',["SeparableConv2D",{',
  ',["Conv2DTranspose",{',
  ',["GlobalMaxPooling2D",{',
  ',["GlobalAveragePooling1D",{',
  ',["ZeroPadding2D",{',
  ',["BatchNormalization",{',
  ',["LayerNormalization",{',
  ',["GroupNormalization",{',
  ',["Dropout",{',
  ',["Embedding",{',
  ',["PositionEmbedding",{',
  ',["MultiHeadAttention",{',
  ',["TiedLogits",{',
  ',["Add",{',
  ',["Multiply",{',
  ',["Concatenate",{',
  ',["PReLU",{',
  ',["Softmax",{',
] as const;

/**
 * A topology in few bytes: JSON of the input's shape and of each layer's class and settings, without those that `modelSpecOf`
 * puts back, and with the usual pieces of such a text as one byte each.
 */
export function packTopology(topology: Topology): Uint8Array {
  const { inputShape, nodes } = modelSpecOf(topology);
  const packed = nodes.map((node, place) => {
    const shapes = node.inputs.map((at) => (at === -1 ? inputShape : nodes[at]!.outputShape));
    const layer = [node.className, neededSettings(node, shapes)];
    // Whose outputs it takes, counted back from itself; most layers take that of the one before.
    const back = node.inputs.map((at) => place - at);
    return back.join() === '1' ? layer : [...layer, back];
  });
  let text = JSON.stringify([inputShape, ...packed]);
  words.forEach((word, index) => {
    text = text.replaceAll(word, String.fromCharCode(FIRST_WORD + index));
  });
  return new Uint8Array(Buffer.from(text, 'latin1'));
}

/** Reads what `packTopology` wrote. Throws MESSAGE_INVALID, and CONFIG_INVALID where it is no model for us. */
export function unpackTopology(bytes: Uint8Array): ModelSpec {
  let text = '';
  for (const byte of bytes) {
    const word = byte < FIRST_WORD ? String.fromCharCode(byte) : words[byte - FIRST_WORD];
    if (word === undefined) throw invalidContainer('topology', 'has a word that this version does not know');
    text += word;
  }
  const [shape, ...packed] = listOf(text);
  const input = { className: 'InputLayer', config: { batch_input_shape: [null, ...shapeOf(shape)] }, inputs: [] };
  const graph = packed.map((layer, place) => {
    const parsed = layerSchema.safeParse(layer);
    if (!parsed.success) throw invalidContainer('topology', `has no layer in place ${place}`);
    const [className, config, back = [1]] = parsed.data;
    if (back.some((steps) => steps > place + 1)) throw invalidContainer('topology', 'has a layer before its input');
    return { className, config, inputs: back.map((steps) => place + 1 - steps) };
  });
  return specifyGraph([input, ...graph]);
}

const layerSchema = z
  .tuple([z.string().max(256), z.record(z.string(), z.unknown())])
  .or(
    z.tuple([z.string().max(256), z.record(z.string(), z.unknown()), z.array(z.int().min(1)).min(1).max(MAX_LAYERS)]),
  );

type Shapes = readonly (readonly number[])[];

/** What remains of the settings without those that the layer has anyhow. */
function neededSettings({ layer, config }: ModelNode, shapes: Shapes): object {
  const wanted = settled(layer, config, shapes);
  let needed = config;
  for (const key of Object.keys(config)) {
    const { [key]: _, ...others } = needed;
    if (wanted === settled(layer, others, shapes)) needed = others;
  }
  return needed;
}

/** The settings with their defaults, as JSON; null where one is missing that has none. */
function settled(layer: ModelNode['layer'], settings: object, [shape, ...others]: Shapes): string | null {
  try {
    return JSON.stringify(layer.specify(settings, shape!, ...others).config);
  } catch (error) {
    if (error instanceof z.ZodError) return null;
    throw error;
  }
}

function listOf(text: string): unknown[] {
  try {
    const value: unknown = JSON.parse(text);
    // Before anything looks at the items: what is wrong with each of a hostile million would be told, too.
    if (Array.isArray(value) && value.length <= MAX_LAYERS) return value;
  } catch {
    // Refused below.
  }
  throw invalidContainer('topology', 'is not that of a model');
}

function shapeOf(value: unknown): unknown[] {
  if (Array.isArray(value) && value.length <= MAX_LAYERS) return value;
  throw invalidContainer('topology', 'does not begin with a shape');
}
