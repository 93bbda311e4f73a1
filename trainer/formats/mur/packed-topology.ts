import * as z from 'zod';
import { invalidContainer } from '../../../src/formats/mur/format.ts';
import { tryOrNull } from '../../../src/support/try-or-null.ts';
import { MAX_LAYERS } from '../../models/layer-graph.ts';
import { type ModelNode, type ModelSpec, modelSpecOf, specifyGraph, type Topology } from '../../models/model-spec.ts';

/** The size limit of a packed topology: twice the longest layer config, times the maximum number of layers. */
export const MAX_TOPOLOGY_BYTES = 128 * MAX_LAYERS;

const FIRST_FRAGMENT = 0x80;
/**
 * Common JSON fragments, each stored as one byte starting at 0x80. This list is part of the file format: append to it,
 * but never change an entry. A fragment must come before any fragment that it contains.
 */
const fragments = [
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
 * Serializes a topology as compact JSON: the input shape, then each layer's class and settings. Default settings are
 * omitted, and common fragments are replaced by single bytes.
 */
export function packTopology(topology: Topology): Uint8Array {
  const { inputShape, nodes } = modelSpecOf(topology);
  const packed = nodes.map((node, place) => {
    const layer = [node.className, neededSettings(node)];
    // Inputs are stored as backward offsets. The usual case, the previous layer, is omitted.
    const back = node.inputs.map((at) => place - at);
    return back.join() === '1' ? layer : [...layer, back];
  });
  let text = JSON.stringify([inputShape, ...packed]);
  fragments.forEach((fragment, index) => {
    text = text.replaceAll(fragment, String.fromCharCode(FIRST_FRAGMENT + index));
  });
  return new Uint8Array(Buffer.from(text, 'latin1'));
}

/** Parses the output of `packTopology`. Throws MESSAGE_INVALID, or CONFIG_INVALID if the model is not supported. */
export function unpackTopology(bytes: Uint8Array): ModelSpec {
  let text = '';
  for (const byte of bytes) {
    const fragment = byte < FIRST_FRAGMENT ? String.fromCharCode(byte) : fragments[byte - FIRST_FRAGMENT];
    if (fragment === undefined) throw invalidContainer('topology', 'uses an abbreviation unknown to this version');
    text += fragment;
  }
  const json: unknown = tryOrNull(() => JSON.parse(text));
  const [first, ...packed] = listOf(json, 'is not a valid list of layers');
  const shape = listOf(first, 'does not start with an input shape');
  const input = { className: 'InputLayer', config: { batch_input_shape: [null, ...shape] }, inputs: [] };
  const graph = packed.map((layer, place) => {
    const parsed = layerSchema.safeParse(layer);
    if (!parsed.success) throw invalidContainer('topology', `has an invalid layer at index ${place}`);
    const [className, config, back = [1]] = parsed.data;
    if (back.some((steps) => steps > place + 1)) {
      throw invalidContainer('topology', 'has a layer whose input does not exist');
    }
    return { className, config, inputs: back.map((steps) => place + 1 - steps) };
  });
  return specifyGraph([input, ...graph]);
}

const layerSchema = z
  .tuple([z.string().max(256), z.record(z.string(), z.unknown())])
  .or(
    z.tuple([z.string().max(256), z.record(z.string(), z.unknown()), z.array(z.int().min(1)).min(1).max(MAX_LAYERS)]),
  );

/** Returns the layer's settings without those that equal their defaults. */
function neededSettings({ layer, config, inputShapes: shapes }: ModelNode): object {
  const wanted = withDefaults(layer, config, shapes);
  let needed = config;
  for (const key of Object.keys(config)) {
    const { [key]: _, ...others } = needed;
    if (wanted === withDefaults(layer, others, shapes)) needed = others;
  }
  return needed;
}

/** Returns the settings as JSON with defaults filled in, or null if a required setting is missing. */
function withDefaults(
  layer: ModelNode['layer'],
  settings: object,
  [shape, ...others]: ModelNode['inputShapes'],
): string | null {
  try {
    return JSON.stringify(layer.specify(settings, shape!, ...others).config);
  } catch (error) {
    if (error instanceof z.ZodError) return null;
    throw error;
  }
}

function listOf(value: unknown, problem: string): unknown[] {
  // Check the length first. Validation would otherwise report an issue for each item of a huge malicious list.
  if (Array.isArray(value) && value.length <= MAX_LAYERS) return value;
  throw invalidContainer('topology', problem);
}
