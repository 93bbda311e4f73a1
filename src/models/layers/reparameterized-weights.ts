import type { Tensor } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { mixedBits } from '../../support/random.ts';
import type { VariableSpec } from '../layout.ts';
import { entriesOf, type LayerCall, type LayerSpec, sideSchema, unusable } from './layer.ts';

type Config = LayerSpec['config'];
type Shape = readonly number[];

/** Of a kernel whose entries share values: as many as a whole model may have parameters. */
const MOST_ENTRIES = 2 ** 25;

/** Added to the squared length of an output's weights: where all are pruned they stay zero. */
const SOFTENING = 1e-4;

/** Settings of kernels that are made of other numbers than their entries; left out where they are as usual. */
export const madeSettings = {
  /** Each output's weights have a direction and a length, which learn apart (Salimans and Kingma, Weight Normalization, NIPS 2016). */
  weight_norm: z
    .boolean()
    .optional()
    .transform((norms) => norms || undefined),
  /**
   * All entries share so many values, which a hash deals out with a sign (Chen et al., Compressing Neural Networks with the Hashing Trick,
   * ICML 2015).
   */
  hashed_to: sideSchema.optional(),
};

/** The same of convolutions alone. */
export const pairedSetting = {
  /** Half of the filters learn, and the others are these with opposite signs (Shang et al., CReLU, ICML 2016). */
  paired: z
    .boolean()
    .optional()
    .transform((pairs) => pairs || undefined),
};

interface MadeSettings {
  readonly weight_norm?: true | undefined;
  readonly hashed_to?: number | undefined;
  readonly paired?: true | undefined;
}

/** Those of the settings above that are kept. */
export function keptMadeSettings({ weight_norm, hashed_to, paired }: MadeSettings): Record<string, unknown> {
  return {
    ...(weight_norm && { weight_norm }),
    ...(hashed_to !== undefined && { hashed_to }),
    ...(paired && { paired }),
  };
}

/** The settings of a layer whose kernel is its entries, as others have it. */
export function withPlainKernel(config: Config): Config {
  return { ...config, weight_norm: undefined, hashed_to: undefined, paired: undefined };
}

export function isMadeKernel({ weight_norm, hashed_to, paired }: Config): boolean {
  return weight_norm !== undefined || hashed_to !== undefined || paired !== undefined;
}

/** What a layer learns in the place of its kernel, which is the first of its variables. The kernel begins as it would otherwise. */
export function madeVariables(
  [kernel, ...others]: readonly VariableSpec[],
  { weight_norm, hashed_to, paired }: MadeSettings,
): VariableSpec[] {
  const { shape, initializer, frozen } = kernel!;
  const { deviation } = initializer;
  const size = entriesOf(shape);
  const outputs = shape.at(-1)!;
  if (paired && (outputs % 2 === 1 || weight_norm || hashed_to !== undefined)) {
    throw unusable('paired', 'is for an even number of filters, without weight_norm and hashed_to');
  }
  if (paired) return [{ ...kernel!, shape: [...shape.slice(0, -1), outputs / 2] }, ...others];
  if (hashed_to !== undefined && size > MOST_ENTRIES) {
    throw unusable('hashed_to', `must stand for at most ${MOST_ENTRIES} entries`);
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

/** The kernel of a layer, of its variables. */
export function madeKernel({ core, config, variables }: LayerCall, shape: Shape): Tensor {
  const [kernel] = variables;
  if (!isMadeKernel(config)) return kernel!;
  if (config['paired'] === true) return core.concat([kernel!, core.neg(kernel!)], -1);
  const hashed = config['hashed_to'] === undefined ? kernel! : dealt(core, kernel!, dealingFor(config, shape));
  if (config['weight_norm'] !== true) return core.reshape(hashed, [...shape]);
  const columns = core.reshape(hashed, [-1, shape.at(-1)!]);
  const length = core.sqrt(core.add(core.sum(core.square(columns), 0), SOFTENING));
  return core.reshape(core.mul(columns, core.div(variables.at(-1)!, length)), [...shape]);
}

function dealt(core: LayerCall['core'], values: Tensor, { places, factors }: Dealing): Tensor {
  return core.mul(core.gather(values, core.tensor1d(places, 'int32')), core.tensor1d(factors));
}

/** The same kernel in plain numbers: for a network that others are to read. */
export function wholeKernel(
  config: Config,
  shape: Shape,
  { kernel, length }: { kernel: Float32Array; length: Float32Array | undefined },
): Float32Array {
  if (config['paired'] === true) return pairedKernel(kernel, shape.at(-1)! / 2);
  const dealing = config['hashed_to'] === undefined ? null : dealingFor(config, shape);
  const whole = dealing ? dealing.factors.map((factor, i) => factor * kernel[dealing.places[i]!]!) : kernel.slice();
  if (length === undefined) return whole;
  const squares = new Float64Array(length.length).fill(SOFTENING);
  whole.forEach((entry, i) => {
    squares[i % squares.length]! += entry * entry;
  });
  return whole.map((entry, i) => (entry * length[i % length.length]!) / Math.sqrt(squares[i % squares.length]!));
}

/** @param filters those that learn */
function pairedKernel(kernel: Float32Array, filters: number): Float32Array {
  return Float32Array.from({ length: 2 * kernel.length }, (_, i) => {
    const [row, filter] = [Math.floor(i / (2 * filters)), i % (2 * filters)];
    const entry = kernel[row * filters + (filter % filters)]!;
    return filter < filters ? entry : -entry;
  });
}

/** Which value each entry has, and what that is multiplied by. */
interface Dealing {
  readonly places: Int32Array;
  readonly factors: Float32Array;
}
/** By the settings of a layer: each step asks for it. */
const dealings = new WeakMap<Config, Dealing>();

/** The same on every machine. */
function dealingFor(config: Config, shape: Shape): Dealing {
  const known = dealings.get(config);
  if (known !== undefined) return known;
  const [size, values] = [entriesOf(shape), Number(config['hashed_to'])];
  const scale = scaleOf(size, values);
  const made = { places: new Int32Array(size), factors: new Float32Array(size) };
  for (let i = 0; i < size; i++) {
    const bits = mixedBits(values, i);
    made.places[i] = (bits >>> 1) % values;
    made.factors[i] = bits & 1 ? scale : -scale;
  }
  dealings.set(config, made);
  return made;
}

/** A value gets the gradients of all its entries. With this factor an entry takes their mean as its step, so that learning rates hold. */
function scaleOf(size: number, values: number): number {
  return Math.sqrt(values / size);
}
