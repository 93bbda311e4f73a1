import { io } from '@tensorflow/tfjs-core';
import { type LayersModel, loadLayersModel } from '@tensorflow/tfjs-layers';
import { mergeLoraAdapters } from '../../trainer/formats/interchange/merge-lora-adapters.ts';
import { withPlainWeights } from '../../trainer/formats/interchange/plain-weights.ts';
import { layersModelJson } from '../../trainer/formats/interchange/write-layers-model.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';

/** A model as TensorFlow.js itself builds it from what we export, on the current backend. */
export function layersModel(
  topology: unknown,
  parameters: Float32Array = new Float32Array(modelSpecOf(topology).layout.size),
  metadata: object = {},
): Promise<LayersModel> {
  const plain = withPlainWeights(modelSpecOf(topology).topology, parameters);
  const merged = mergeLoraAdapters(plain.topology, plain.parameters);
  const { modelTopology, weightsManifest, userDefinedMetadata } = JSON.parse(
    layersModelJson(merged.topology, metadata),
  );
  const artifacts = {
    modelTopology,
    weightSpecs: weightsManifest[0].weights,
    weightData: merged.parameters.slice().buffer,
    userDefinedMetadata,
  };
  return loadLayersModel(io.fromMemory(artifacts as never));
}
