import { restoreTensors, type StoredTensor } from '../../../src/compression/coded-tensor.ts';
import { modelSpecOf, type Topology } from '../../models/model-spec.ts';
import type { Usage } from './usage.ts';

/** A saved model: the contents of a `.mur` file. */
export interface Container {
  readonly model: { readonly name: string; readonly topology: Topology };
  /** The fingerprint of the shared sum that the model was saved from, in hexadecimal. */
  readonly fingerprint: string;
  /** The model's tensors, in layout order. */
  readonly tensors: readonly StoredTensor[];
  /** Omitted if it is unknown or can be inferred from the input shape. */
  readonly usage?: Usage;
}

/** Decodes the weights into one flat vector in layout order. Pruned weights are zero. */
export function parametersOf({ model, tensors }: Container): Float32Array {
  const { layout } = modelSpecOf(model.topology);
  const parameters = new Float32Array(layout.size);
  restoreTensors(tensors, layout, parameters);
  return parameters;
}
