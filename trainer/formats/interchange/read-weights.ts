import { io } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { chooseBackend, onBackend } from '../../compute/backends.ts';

const specSchema = z.object({
  name: z.string(),
  shape: z.array(z.int().min(0)),
  dtype: z.enum(['float32', 'int32', 'bool']),
  quantization: z
    .union([
      z.object({ dtype: z.enum(['uint8', 'uint16']), min: z.number(), scale: z.number() }),
      z.object({ dtype: z.literal('float16') }),
    ])
    .optional(),
});
/** The `weightsManifest` of a `model.json`: the weight files and the tensors that they contain. */
export const weightsManifestSchema = z.array(z.object({ paths: z.array(z.string()), weights: z.array(specSchema) }));

type WeightSpec = z.infer<typeof specSchema>;

export type Weights = Map<string, { readonly spec: WeightSpec; readonly bytes: Uint8Array }>;

const BYTES = { float32: 4, int32: 4, bool: 1, uint8: 1, uint16: 2, float16: 2 };

/**
 * Returns the tensors of a TensorFlow.js model by name. Throws `RangeError` if the length of `bytes` does not match
 * `specs`.
 */
export function weightsOf(specs: readonly WeightSpec[], bytes: Uint8Array): Weights {
  const weights: Weights = new Map();
  let end = 0;
  for (const spec of specs) {
    const from = end;
    end += spec.shape.reduce((product, side) => product * side, BYTES[(spec.quantization ?? spec).dtype]);
    weights.set(spec.name, { spec, bytes: bytes.subarray(from, end) });
  }
  if (end !== bytes.length) {
    throw new RangeError(`the weights need ${end} bytes, but the weight files contain ${bytes.length}`);
  }
  return weights;
}

export async function decodeWeight(spec: WeightSpec, bytes: Uint8Array): Promise<Float32Array> {
  // Switch to the CPU backend only temporarily, because each peer selects its own backend.
  return onBackend(await chooseBackend('cpu'), () => {
    const tensor = io.decodeWeights(new Uint8Array(bytes).buffer, [spec as io.WeightsManifestEntry])[spec.name]!;
    const values = Float32Array.from(tensor.dataSync());
    tensor.dispose();
    return values;
  });
}
