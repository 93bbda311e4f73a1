import { restoreTensors, type ShippedTensor } from '../../compression/model/coded-tensor.ts';
import { modelSpecOf, type Topology } from '../../models/model-spec.ts';
import type { Usage } from './usage.ts';

/** A replica as a peer ships it: what a `.mur` file holds. */
export interface Container {
  readonly model: { readonly name: string; readonly topology: Topology };
  /** Of the shared sum that it was made of, in hexadecimal. */
  readonly fingerprint: string;
  /** One per tensor of the model's layout, in its order. */
  readonly tensors: readonly ShippedTensor[];
  /** Left out where the shape of a sample tells it, or nobody knows. */
  readonly usage?: Usage;
}

/** The replica as one flat vector in its layout's order: what was pruned is zero. */
export function parametersOf({ model, tensors }: Container): Float32Array {
  const { layout } = modelSpecOf(model.topology);
  const parameters = new Float32Array(layout.size);
  restoreTensors(tensors, layout, parameters);
  return parameters;
}
