import { modelSpecOf, type Topology } from '../../models/model-spec.ts';
import { MurmurError } from '../../support/errors.ts';

/** The name under which `model.json` looks for the entries beside itself. */
export const WEIGHTS_FILE = 'weights.bin';

/** What `tf.loadLayersModel` does not know. */
const unknownLayers = ['GroupNormalization', 'PositionEmbedding', 'MultiHeadAttention', 'TiedLogits'];
/** It writes this one and cannot read it. */
const UNKNOWN_ACTIVATION = 'gelu_new';

/**
 * The `model.json` of a model as `tf.loadLayersModel` reads it, its entries in `WEIGHTS_FILE`: the flat vector in float32. Its
 * outputs are logits, as in training.
 *
 * @param userDefinedMetadata told where a loaded model has it, `getUserDefinedMetadata()`
 * @throws CONFIG_INVALID where TensorFlow.js lacks a layer
 */
export function layersModelJson(topology: Topology, userDefinedMetadata: object): string {
  const { topology: modelTopology, layout, nodes } = modelSpecOf(topology);
  for (const { name, className, config } of nodes) {
    if (unknownLayers.includes(className)) throw unknown(`has no ${className}, which ${name} is`);
    if (config['activation'] === UNKNOWN_ACTIVATION)
      throw unknown(`cannot read the activation ${UNKNOWN_ACTIVATION} of ${name}`);
  }
  const weights = layout.tensors.map(({ name, shape }) => ({ name, shape, dtype: 'float32' }));
  const weightsManifest = [{ paths: [WEIGHTS_FILE], weights }];
  return JSON.stringify({
    format: 'layers-model',
    generatedBy: 'murmuration',
    modelTopology,
    weightsManifest,
    userDefinedMetadata,
  });
}

function unknown(problem: string): MurmurError {
  const hint = 'use --to safetensors, which takes every layer';
  return new MurmurError({ code: 'CONFIG_INVALID', field: '--to tfjs', problem: `TensorFlow.js ${problem}`, hint });
}
