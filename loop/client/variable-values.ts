import type { Range } from '../../src/sum/delta.ts';

/** The parts of a `tf.Tensor` that the swarm uses. */
export interface TensorLike {
  readonly shape: readonly number[];
  readonly dtype: string;
  data(): Promise<ArrayLike<number>>;
  dispose(): void;
}

/** A `tf.Variable`. */
export interface VariableLike extends TensorLike {
  readonly trainable: boolean;
  assign(value: never): void;
}

/** Consecutive values that a transfer reads or writes. */
export interface Values {
  readonly shape: readonly number[];
  /** Returns the current values. The caller must not modify them. */
  read(): Promise<Float32Array>;
  /** Replaces the values with those that `fill` writes into the array that it is given. */
  write(fill: (values: Float32Array) => Promise<void>): Promise<void>;
}

/** The values of a whole tensor. Indices count through its flattened form. */
export interface TensorValues extends Values {
  part(range: Range): Values;
  gather(indices: Int32Array): Promise<number[]>;
  /** The indices are distinct. Both arrays are valid only during the call. */
  addEntries(indices: Int32Array, values: Float32Array): void;
}

interface Engine {
  readonly registeredVariables: Readonly<Record<string, VariableLike>>;
  makeTensor(values: Float32Array | Int32Array, shape: readonly number[], dtype: 'float32' | 'int32'): TensorLike;
  runKernel(name: string, inputs: object, attributes?: object): TensorLike;
  tidy<T>(work: () => T): T;
}

/** Moves only the requested values between a variable's device and the host. */
export function variableValues(variable: VariableLike): TensorValues {
  const { shape } = variable;
  const size = shape.reduce((product, side) => product * side, 1);
  const flat = () => engine().runKernel('Reshape', { x: variable }, { shape: [size] });
  const slice = (low: number, high: number) =>
    engine().runKernel('Slice', { x: flat() }, { begin: [low], size: [high - low] });
  const assign = (next: () => TensorLike) =>
    engine().tidy(() => variable.assign(engine().runKernel('Reshape', { x: next() }, { shape }) as never));
  const part = ({ low, high }: Range): Values => ({
    shape: [high - low],
    read: () => download(() => (high - low === size ? flat() : slice(low, high))),
    async write(fill) {
      const values = new Float32Array(high - low);
      await fill(values);
      assign(() => {
        const parts = [
          ...(low > 0 ? [slice(0, low)] : []),
          upload(values),
          ...(high < size ? [slice(high, size)] : []),
        ];
        return parts.length === 1 ? parts[0]! : engine().runKernel('Concat', parts, { axis: 0 });
      });
    },
  });
  return {
    ...part({ low: 0, high: size }),
    shape,
    part,
    gather: async (indices) => [
      ...(await download(() =>
        engine().runKernel('GatherV2', { x: flat(), indices: upload(indices) }, { axis: 0, batchDims: 0 }),
      )),
    ],
    addEntries: (indices, values) =>
      assign(() => {
        const entries = { indices: upload(indices.slice(), [indices.length, 1]), updates: upload(values.slice()) };
        return engine().runKernel('Add', { a: flat(), b: engine().runKernel('ScatterNd', entries, { shape: [size] }) });
      }),
  };
}

export function upload(values: Float32Array | Int32Array, shape: readonly number[] = [values.length]): TensorLike {
  return engine().makeTensor(values, shape, values instanceof Int32Array ? 'int32' : 'float32');
}

/** Returns the variable that a gradient with this name belongs to. */
export function variableNamed(name: string): VariableLike {
  return engine().registeredVariables[name]!;
}

function download(compute: () => TensorLike): Promise<Float32Array> {
  const tensor = engine().tidy(compute);
  return tensor.data().finally(() => tensor.dispose()) as Promise<Float32Array>;
}

/** Returns the engine of the user's TensorFlow.js. Importing the package here could load a second copy of it. */
function engine(): Engine {
  return (globalThis as unknown as { _tfengine: Engine })._tfengine;
}
