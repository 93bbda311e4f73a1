import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import type { VariableSpec } from '../../../src/config/variable-layout.ts';
import { mixedBits } from '../../../src/support/random.ts';
import { dimensionSchema, elementCount, invalidSetting, type LayerCall, type LayerSpec } from './layer.ts';

type Config = LayerSpec['config'];
type Shape = readonly number[];

/** Maximum size of a hashed weight matrix after expansion, equal to the parameter limit of a whole model. */
const MAX_HASHED_ENTRIES = 2 ** 25;

/** Added to the squared norm in weight normalization, so that a fully pruned output stays zero instead of NaN. */
export const NORM_EPSILON = 1e-4;

const optionalFlag = z
  .boolean()
  .optional()
  .transform((isSet) => isSet || undefined);

/** Optional settings that compute a layer's weights from other trainable parameters. */
export const reparameterizationSettings = {
  /** Learns each output's direction and norm separately (Salimans and Kingma, "Weight Normalization", NIPS 2016). */
  weight_norm: optionalFlag,
  /**
   * Number of trainable values that the weights share. A hash assigns each weight a value and a sign (Chen et al.,
   * "Compressing Neural Networks with the Hashing Trick", ICML 2015).
   */
  hashed_to: dimensionSchema.optional(),
};

/** A reparameterization that applies only to convolutions. */
export const pairedSetting = {
  /** Trains half of the filters and uses their negations as the other half (Shang et al., CReLU, ICML 2016). */
  paired: optionalFlag,
};

interface Reparameterization {
  readonly weight_norm?: true | undefined;
  readonly hashed_to?: number | undefined;
  readonly paired?: true | undefined;
}

/** Returns the reparameterization settings to store in the canonical topology. */
export function storedReparameterization({
  weight_norm,
  hashed_to,
  paired,
}: Reparameterization): Record<string, unknown> {
  return {
    ...(weight_norm && { weight_norm }),
    ...(hashed_to !== undefined && { hashed_to }),
    ...(paired && { paired }),
  };
}

/** Returns a layer's settings without reparameterization, as other frameworks expect them. */
export function withoutReparameterization(config: Config): Config {
  return { ...config, weight_norm: undefined, hashed_to: undefined, paired: undefined };
}

export function isReparameterized({ weight_norm, hashed_to, paired }: Config): boolean {
  return weight_norm !== undefined || hashed_to !== undefined || paired !== undefined;
}

/**
 * Replaces a layer's weight matrix (its first variable) with the parameters that it is computed from. The computed
 * weights have the same initial distribution as plain ones.
 */
export function reparameterizeVariables(
  [kernel, ...others]: readonly VariableSpec[],
  { weight_norm, hashed_to, paired }: Reparameterization,
): VariableSpec[] {
  const { shape, initializer, frozen } = kernel!;
  const { deviation } = initializer;
  const size = elementCount(shape);
  const outputs = shape.at(-1)!;
  if (paired && (outputs % 2 === 1 || weight_norm || hashed_to !== undefined)) {
    throw invalidSetting(
      'paired',
      'needs an even number of filters and cannot be combined with weight_norm or hashed_to',
    );
  }
  if (paired) return [{ ...kernel!, shape: [...shape.slice(0, -1), outputs / 2] }, ...others];
  if (hashed_to !== undefined && size > MAX_HASHED_ENTRIES) {
    throw invalidSetting('hashed_to', `supports weight matrices of at most ${MAX_HASHED_ENTRIES} entries`);
  }
  const made: VariableSpec =
    hashed_to === undefined
      ? kernel!
      : {
          ...kernel!,
          shape: [hashed_to],
          role: 'other',
          initializer: { mean: 0, deviation: deviation / scaleOf(size, hashed_to) },
        };
  if (!weight_norm) return [made, ...others];
  const length = { mean: deviation * Math.sqrt(size / outputs), deviation: 0 };
  const gain = { name: 'kernel_length', shape: [outputs], role: 'gain', initializer: length } as const;
  return [made, ...others, { ...gain, ...(frozen && { frozen }) }];
}

/** Computes a layer's effective weight tensor from its variables. */
export function effectiveWeights(
  { core, config, variables }: Pick<LayerCall, 'core' | 'config' | 'variables'>,
  shape: Shape,
): Tensor {
  const [kernel] = variables;
  if (!isReparameterized(config)) return kernel!;
  if (config['paired'] === true) return core.concat([kernel!, core.neg(kernel!)], -1);
  const hashed = config['hashed_to'] === undefined ? kernel! : expandHashed(core, kernel!, hashTableFor(config, shape));
  if (config['weight_norm'] !== true) return core.reshape(hashed, [...shape]);
  const columns = core.reshape(hashed, [-1, shape.at(-1)!]);
  return core.reshape(withLengths(core, columns, variables.at(-1)!), [...shape]);
}

/** Scales each column to its length. The gradient is in closed form, which takes fewer passes over the matrix. */
function withLengths(core: LayerCall['core'], matrix: Tensor, lengths: Tensor): Tensor {
  const { add, div, mul, sqrt, sub, sum } = core;
  return core.customGrad((...given) => {
    const [x, wanted, save] = given as unknown as [Tensor, Tensor, (kept: Tensor[]) => void];
    const norms = sqrt(add(sum(mul(x, x), 0), NORM_EPSILON));
    const factors = div(wanted, norms);
    const value = mul(x, factors);
    save([x, norms, factors]);
    const gradFunc = (dy: Tensor, saved: Tensor[]) => {
      const [x, norms, factors] = saved as [Tensor, Tensor, Tensor];
      const dLengths = div(sum(mul(dy, x), 0), norms);
      return [sub(mul(dy, factors), mul(x, div(mul(dLengths, factors), norms))), dLengths];
    };
    return { value, gradFunc };
  })(matrix, lengths);
}

function expandHashed(core: LayerCall['core'], values: Tensor, { indices, factors }: HashTable): Tensor {
  return core.mul(core.gather(values, core.tensor1d(indices, 'int32')), core.tensor1d(factors));
}

/** Computes the effective weights as a plain array, for export. */
export function materializeWeights(
  config: Config,
  shape: Shape,
  { kernel, length }: { kernel: Float32Array; length: Float32Array | undefined },
): Float32Array {
  if (config['paired'] === true) return pairedKernel(kernel, shape.at(-1)! / 2);
  const table = config['hashed_to'] === undefined ? null : hashTableFor(config, shape);
  const whole = table ? table.factors.map((factor, i) => factor * kernel[table.indices[i]!]!) : kernel.slice();
  if (length === undefined) return whole;
  const squares = new Float64Array(length.length).fill(NORM_EPSILON);
  whole.forEach((entry, i) => {
    squares[i % squares.length]! += entry * entry;
  });
  return whole.map((entry, i) => (entry * length[i % length.length]!) / Math.sqrt(squares[i % squares.length]!));
}

/** @param filters Number of trainable filters. */
function pairedKernel(kernel: Float32Array, filters: number): Float32Array {
  return Float32Array.from({ length: 2 * kernel.length }, (_, i) => {
    const row = Math.floor(i / (2 * filters));
    const filter = i % (2 * filters);
    const entry = kernel[row * filters + (filter % filters)]!;
    return filter < filters ? entry : -entry;
  });
}

/** For each hashed weight, the index of its shared value and the signed factor to multiply that value by. */
interface HashTable {
  readonly indices: Int32Array;
  readonly factors: Float32Array;
}
/** Cached per layer config, because every step needs the table. */
const hashTables = new WeakMap<Config, HashTable>();

/** Returns a layer's hash table, which is identical on every machine. */
function hashTableFor(config: Config, shape: Shape): HashTable {
  return hashTables.getOrInsertComputed(config, () => {
    const size = elementCount(shape);
    const values = Number(config['hashed_to']);
    const scale = scaleOf(size, values);
    const made = { indices: new Int32Array(size), factors: new Float32Array(size) };
    for (let i = 0; i < size; i++) {
      const bits = mixedBits(values, i);
      made.indices[i] = (bits >>> 1) % values;
      made.factors[i] = bits & 1 ? scale : -scale;
    }
    return made;
  });
}

/**
 * A shared value receives the summed gradients of all its weights. This scale makes each weight move by their mean, so
 * the usual learning rates still apply.
 */
function scaleOf(size: number, values: number): number {
  return Math.sqrt(values / size);
}
