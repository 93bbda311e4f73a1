import { configError, type MurmurError } from '../../../src/support/errors.ts';
import { modelSpecOf, type Topology } from '../../models/model-spec.ts';

/** The name of the weights file that `model.json` refers to. */
export const WEIGHTS_FILE = 'weights.bin';

/** Layers that `tf.loadLayersModel` does not support. */
const unsupportedLayers = ['GroupNormalization', 'PositionEmbedding', 'MultiHeadAttention', 'TiedLogits'];
/** TensorFlow.js can save this activation but cannot load it. */
const UNSUPPORTED_ACTIVATION = 'gelu_new';

/**
 * Returns a `model.json` for `tf.loadLayersModel`. The caller writes the flat float32 weights to `WEIGHTS_FILE`. The
 * model outputs logits, as it does in training.
 *
 * @param userDefinedMetadata returned by `getUserDefinedMetadata()` on the loaded model
 * @throws CONFIG_INVALID if TensorFlow.js does not support a layer
 */
export function layersModelJson(topology: Topology, userDefinedMetadata: object): string {
  const { topology: modelTopology, layout, nodes } = modelSpecOf(topology);
  for (const { name, className, config } of nodes) {
    if (unsupportedLayers.includes(className)) throw unsupported(`has no ${className} layer, which ${name} needs`);
    if (config['activation'] === UNSUPPORTED_ACTIVATION) {
      throw unsupported(`cannot load the activation ${UNSUPPORTED_ACTIVATION}, which ${name} uses`);
    }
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

function unsupported(problem: string): MurmurError {
  const hint = 'use --to safetensors, which supports every layer';
  return configError('--to tfjs', `TensorFlow.js ${problem}`, hint);
}
