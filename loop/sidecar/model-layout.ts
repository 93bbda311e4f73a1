import * as z from 'zod';
import {
  MAX_TENSOR_NAME_LENGTH,
  MAX_TENSOR_RANK,
  MAX_TENSORS,
  PROBE_VALUES,
} from '../../protocols/tensors/messages.ts';
import { MAX_POSITION } from '../../src/codecs/slices.ts';
import { outputAxes } from '../../src/compression/named/geometry.ts';
import { concatenate, type TensorLayout, type TensorSpec } from '../../src/sum/tensor-layout.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';

/** A pass over a larger model would take more updates than a frame can number. */
export const MAX_PARAMETERS = 2 ** 35;
/** Peers can copy frozen tensors from each other up to this many values. A pretrained base model is only compared. */
const MAX_COPIED_CONSTANTS = 2 ** 25;
/** Peers copy buffers up to this total size at the end even if they have not changed. A quantized base model is larger. */
const MAX_SMALL_BUFFER_WORDS = 2 ** 20;

const tensorSchema = z.strictObject({
  name: z.string().max(MAX_TENSOR_NAME_LENGTH),
  /** The shape in 32-bit words. A client adds a last dimension of 2 to a tensor of 64-bit integers. */
  shape: z.array(z.int().min(0)).max(MAX_TENSOR_RANK),
  /**
   * The loop's optimizer changes `trainable` tensors, and its forward pass may change buffers. A `local` buffer is never
   * shared, and is listed only so that the best model includes it.
   */
  role: z.enum(['trainable', 'frozen', 'buffer', 'local']),
  /** The precision in which the loop stores the tensor. Floats are always transferred as float32. */
  precision: z.enum(['float32', 'bfloat16', 'float16', 'integer']),
  /** For a tensor that is not trainable: evenly spaced values, or a checksum if it holds integers. */
  probe: z.array(z.number()).max(PROBE_VALUES),
  /** For a frozen tensor that the loop stores quantized: the largest rounding error of its probe. It is never copied. */
  tolerance: z.number().min(0).optional(),
  /** For the weight of a linear layer or a convolution, which is compressed by default. */
  outputAxis: z.enum(outputAxes).optional(),
  /** For a factor of a LoRA layer: the number by which the layer multiplies its output. All peers must have the same. */
  scale: z.number().optional(),
  /**
   * For a fixed mean or variance of a layer's inputs, which the peers pool when they start: a number that both tensors of
   * the layer share, and the size of this peer's data, or 0 if it is unknown.
   */
  statistic: z
    .strictObject({ layer: z.int(), moment: z.enum(['mean', 'variance']), samples: z.int().min(0) })
    .optional(),
});
export const tensorsSchema = z.array(tensorSchema).max(MAX_TENSORS);

/** A tensor of the user's model, as the client describes it. */
export type ModelTensor = z.infer<typeof tensorSchema>;

/** The model's tensors, grouped by how the peers keep them equal. Each group is sorted by name. */
export interface ModelLayout {
  /** Exchanged through the shared sum. */
  readonly trainable: TensorLayout<ModelTensor>;
  /** Frozen tensors and the initial floating-point buffers, which are compared when a peer joins. */
  readonly constants: TensorLayout<ModelTensor>;
  /** Whether the constants are small enough to be copied from another peer. */
  readonly copiesConstants: boolean;
  readonly buffers: TensorLayout<ModelTensor>;
  /** The buffers that are copied from one peer at the end in any case, by name. Others are copied only if they change. */
  readonly smallBuffers: ReadonlyMap<string, ModelTensor>;
}

/** Throws CONFIG_INVALID if there is nothing to train, too much, or a name is used twice. */
export function modelLayoutOf(tensors: readonly ModelTensor[]): ModelLayout {
  // Processes may register the same tensors in different orders.
  const sorted = sortedByName(tensors);
  const repeated = sorted.find(({ name }, index) => name === sorted[index + 1]?.name);
  if (repeated !== undefined) throw invalid(`two tensors are named ${repeated.name}`, 'give each tensor its own name');
  const trainable = concatenate(sorted.filter(({ role }) => role === 'trainable'));
  if (trainable.size === 0) throw invalid('there are no trainable parameters', 'unfreeze at least one tensor');
  if (trainable.size > MAX_PARAMETERS) {
    const problem = `${trainable.size} trainable parameters exceed the limit of ${MAX_PARAMETERS}`;
    throw invalid(problem, 'freeze some layers, or train an adapter');
  }
  const huge = trainable.tensors.find(({ size }) => size > MAX_POSITION);
  if (huge !== undefined)
    throw invalid(`${huge.name} has more than ${MAX_POSITION} entries`, 'split it into several tensors, or freeze it');
  const constants = concatenate(
    sorted.filter(({ role, precision }) => role !== 'trainable' && precision !== 'integer'),
  );
  const buffers = concatenate(sorted.filter(({ role }) => role === 'buffer'));
  const copiesConstants =
    constants.size <= MAX_COPIED_CONSTANTS && constants.tensors.every(({ tolerance }) => tolerance === undefined);
  return { trainable, constants, copiesConstants, buffers, smallBuffers: smallestOf(buffers) };
}

export function sortedByName(tensors: readonly ModelTensor[]): ModelTensor[] {
  return tensors.toSorted((a, b) => (a.name < b.name ? -1 : 1));
}

function smallestOf({ tensors }: TensorLayout<ModelTensor>): Map<string, ModelTensor> {
  const bySize = concatenate(tensors.toSorted((a, b) => a.size - b.size)).tensors;
  const smallest = bySize.filter(({ offset, size }) => offset + size <= MAX_SMALL_BUFFER_WORDS);
  return new Map(smallest.map((tensor) => [tensor.name, tensor]));
}

/** Finds the first tensor that is missing from one list or has another shape. `other` names the owner of `theirs`. */
export function firstDifference(
  ours: readonly TensorSpec[],
  theirs: readonly TensorSpec[],
  other: string,
): { tensor: string; problem: string } | null {
  const shapes = new Map(theirs.map(({ name, shape }) => [name, shapeText(shape)]));
  for (const { name, shape } of ours) {
    const theirShape = shapes.get(name);
    if (theirShape === undefined) return { tensor: name, problem: `is trainable here, but not in ${other}` };
    if (theirShape !== shapeText(shape)) {
      return { tensor: name, problem: `has shape ${shapeText(shape)} here, but ${theirShape} in ${other}` };
    }
    shapes.delete(name);
  }
  const [extra] = shapes.keys();
  return extra === undefined ? null : { tensor: extra, problem: `is trainable in ${other}, but not here` };
}

export function shapeText(shape: readonly number[]): string {
  return `[${shape.join(', ')}]`;
}

function invalid(problem: string, hint: string): MurmurError {
  return configError('model', problem, hint);
}
