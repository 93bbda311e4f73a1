/** A named tensor of the shared sum. */
export interface TensorSpec {
  readonly name: string;
  readonly shape: readonly number[];
}

/** A tensor's position in the flat parameter vector. */
export type Placed<Spec extends TensorSpec = TensorSpec> = Spec & {
  /** Index of the tensor's first element in the flat vector. */
  readonly offset: number;
  readonly size: number;
};

/** Tensors concatenated into one flat vector, in order and without gaps. */
export interface TensorLayout<Spec extends TensorSpec = TensorSpec> {
  readonly size: number;
  readonly tensors: readonly Placed<Spec>[];
}

export function concatenate<Spec extends TensorSpec>(specs: readonly Spec[]): TensorLayout<Spec> {
  let offset = 0;
  const tensors = specs.map((spec) => {
    const size = spec.shape.reduce((product, side) => product * side, 1);
    const placed = { ...spec, offset, size };
    offset += size;
    return placed;
  });
  return { size: offset, tensors };
}
