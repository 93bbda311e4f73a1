import * as z from 'zod';
import { BLOCK } from '../../kernels/masks.ts';
import type { Placed, TensorLayout, TensorSpec } from '../../sum/tensor-layout.ts';
import { configError } from '../../support/errors.ts';
import { lookUpRegistered } from '../../support/registered.ts';
import { MAX_LEVELS } from '../coded-tensor.ts';
import { layerAdaptivePruner, type MagnitudePruner, magnitudePruners } from '../pruners/magnitude.ts';
import type { Quantizer } from '../quantizers/quantizer.ts';
import { DEFAULT_QUANTIZER, quantizers } from '../quantizers/quantizers.ts';
import { fanInOf, inputChannels, type OutputAxis } from './geometry.ts';

const INTEGER = 'integer';
/** The group size that inference engines expect. A layer whose fan-in it does not divide has one group per output. */
const DEFAULT_GROUP_SIZE = 128;
/** With fewer bits, a grid loses much more than a codebook, and no engine runs it. */
const INTEGER_FROM_BITS = 4;
/** A smaller tensor saves little, and each of its weights matters more. */
const MIN_ENTRIES = 1_000;
/** A layer with fewer input channels is the first of an image model, or depthwise. */
const MIN_INPUT_CHANNELS = 4;

const patterns = z.array(z.string().min(1).max(512)).max(256);

/** The options of `join` that compress a peer's replica. `JoinOptions` in loop/client/join-swarm.ts documents them. */
export const compressionOptionsSchema = z
  .strictObject({
    sparsity: z.union([z.number().min(0).lt(1), z.literal('2:4')]).describe('a fraction from 0 to below 1, or "2:4"'),
    bits: z.int().min(2).max(8),
    groupSize: z.int().min(2),
    pruner: z.string(),
    quantizer: z.string(),
    include: patterns,
    exclude: patterns,
  })
  .partial();
export type CompressionOptions = z.infer<typeof compressionOptionsSchema>;

export interface WeightSpec extends TensorSpec {
  readonly precision: string;
  /** Set for the weight of a linear layer or a convolution. */
  readonly outputAxis?: OutputAxis | undefined;
}

export interface PlannedTensor extends Placed<WeightSpec> {
  readonly outputAxis: OutputAxis;
  /** The number of weights that share a scale. Null unless the tensor is quantized to integers. */
  readonly groupSize: number | null;
}

/** How a replica is compressed once the schedule has ended. */
export interface CompressionPlan {
  readonly tensors: readonly PlannedTensor[];
  /** The fraction of the weights in these tensors that is kept. */
  readonly density: number;
  /** Null for 2:4 sparsity. */
  readonly pruner: MagnitudePruner | null;
  /** Null if the weights are not quantized. */
  readonly bits: number | null;
  /** Null unless each tensor has a codebook. */
  readonly codebook: { readonly quantizer: Quantizer; readonly levels: number } | null;
}

/** The sidecar sees only weights, so methods that need gradients, activations or layers are left out. */
const weightPruners = new Map(magnitudePruners.map((each) => [each.name, each]));
const weightQuantizers = new Map<string, Quantizer | null>([
  [INTEGER, null],
  ...[...quantizers].filter(([, each]) => !each.round && !each.createLearned && !each.sharesWindows),
]);

/** Returns null if the options ask for no compression. Throws CONFIG_INVALID if the model cannot meet them. */
export function planCompression(layout: TensorLayout<WeightSpec>, options: CompressionOptions): CompressionPlan | null {
  const { sparsity = 0, bits = null, groupSize } = options;
  if (sparsity === 0 && bits === null) return null;
  const isTwoOfFour = sparsity === '2:4';
  if (isTwoOfFour && options.pruner !== undefined)
    throw configError('pruner', 'does not apply to 2:4 sparsity', 'omit it');
  const pruner = lookUpRegistered(weightPruners, options.pruner ?? layerAdaptivePruner.name, 'pruner');
  const quantizer = quantizerFor(options);
  const isInteger = bits !== null && quantizer === null;
  const tensors = selectTensors(layout, options).map((tensor): PlannedTensor => {
    const weight = { ...tensor, outputAxis: tensor.outputAxis ?? 'first' };
    const channels = inputChannels(weight).size;
    if (isTwoOfFour && channels % BLOCK !== 0) {
      const problem = `2:4 needs a multiple of ${BLOCK} input channels, but ${tensor.name} has ${channels}`;
      throw configError('sparsity', problem, 'add that tensor to exclude');
    }
    return { ...weight, groupSize: isInteger ? groupSizeOf(tensor.name, fanInOf(weight), groupSize) : null };
  });
  return {
    tensors,
    density: isTwoOfFour ? 1 / 2 : 1 - sparsity,
    pruner: isTwoOfFour ? null : pruner,
    bits,
    codebook: bits === null || quantizer === null ? null : { quantizer, levels: Math.min(MAX_LEVELS, 2 ** bits) },
  };
}

/** Returns null for integers. */
function quantizerFor({ bits, groupSize, quantizer: name }: CompressionOptions): Quantizer | null {
  if (bits === undefined && (name !== undefined || groupSize !== undefined)) {
    throw configError('bits', 'is needed for a quantizer or a group size', 'pass 4 or 8, for example');
  }
  const byDefault = groupSize !== undefined || (bits ?? 0) >= INTEGER_FROM_BITS ? INTEGER : DEFAULT_QUANTIZER;
  const quantizer = lookUpRegistered(weightQuantizers, name ?? byDefault, 'quantizer');
  if (quantizer !== null && groupSize !== undefined) {
    throw configError(
      'quantizer',
      `${quantizer.name} has one codebook per tensor, and no groups`,
      'omit the group size',
    );
  }
  return quantizer;
}

function groupSizeOf(name: string, fanIn: number, given: number | undefined): number {
  if (given === undefined) return fanIn % DEFAULT_GROUP_SIZE === 0 ? DEFAULT_GROUP_SIZE : fanIn;
  if (fanIn % given === 0) return given;
  const problem = `a group size of ${given} does not divide the ${fanIn} weights per output of ${name}`;
  throw configError('groupSize', problem, 'omit it, choose a divisor, or add that tensor to exclude');
}

function selectTensors({ tensors }: TensorLayout<WeightSpec>, options: CompressionOptions): Placed<WeightSpec>[] {
  const [isIncluded, isExcluded] = (['include', 'exclude'] as const).map((field) => {
    const matches = (options[field] ?? []).flatMap((pattern) => {
      const matching = tensors.filter(({ name }) => matchesGlob(name, pattern));
      if (matching.length > 0) return matching;
      const hint = `use * for any text in a name such as ${tensors[0]!.name}`;
      throw configError(field, `${JSON.stringify(pattern)} matches no trainable tensor`, hint);
    });
    return new Set(matches);
  });
  const isDefault = ({ shape, size, outputAxis }: Placed<WeightSpec>) =>
    outputAxis !== undefined && size >= MIN_ENTRIES && inputChannels({ shape, outputAxis }).size >= MIN_INPUT_CHANNELS;
  const selected = tensors.filter(
    (each) => each.size > 0 && (isDefault(each) || isIncluded!.has(each)) && !isExcluded!.has(each),
  );
  if (selected.length > 0) return selected;
  const problem = `has no trainable linear or convolutional weight with ${MIN_ENTRIES} entries left to compress`;
  throw configError('model', problem, 'name the tensors with include');
}

/** Matches in linear time, which a regular expression with many wildcards would not. */
function matchesGlob(name: string, pattern: string): boolean {
  const [head = '', ...parts] = pattern.split('*');
  const tail = parts.pop();
  if (tail === undefined) return name === head;
  let at = head.length;
  for (const part of parts) {
    const found = name.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return name.startsWith(head) && name.endsWith(tail) && at <= name.length - tail.length;
}
