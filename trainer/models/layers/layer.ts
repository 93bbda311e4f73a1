import type * as core from '@tensorflow/tfjs-core';
import * as z from 'zod';
import type { VariableSpec } from '../../../src/config/variable-layout.ts';

type Shape = readonly number[];

/**
 * A supported layer type. Each is defined in this folder and registered in `layers.ts`. Code outside this folder should
 * branch on a variable's `Role`, not on the layer type.
 */
export interface Layer {
  /** Layers are renamed to `prefix_1`, `prefix_2` and so on, in model order. */
  readonly prefix: string;
  /** Set if the layer takes several inputs. */
  readonly merges?: true;
  /** Validates the settings and infers shapes and variables. Throws a `ZodError` if the settings are invalid. */
  specify(config: unknown, inputShape: Shape, ...others: Shape[]): LayerSpec;
  /** The forward pass for a minibatch. It must use only operations that TensorFlow.js can differentiate. */
  call(inputs: readonly core.Tensor[], call: LayerCall): core.Tensor;
  /** Set if the layer is only an activation. Returns a description of that activation. */
  readonly activation?: (config: LayerSpec['config']) => string;
  /** Set if the layer changes only the shape of its input, not the values or their order. */
  readonly reshapes?: true;
}

/** The shapes and variables of one layer. Shapes describe a single sample, without the batch dimension. */
export interface LayerSpec {
  /** The validated settings, without those that have no effect. */
  readonly config: Readonly<Record<string, unknown>>;
  readonly outputShape: Shape;
  /** The layer's variables in Keras order. Their names do not include the layer's name. */
  readonly variables: readonly VariableSpec[];
  /** For weight tying: the expected shape of the first variable of the layer named in `config.tied_to`. */
  readonly tiedShape?: Shape;
  /** Multiply-adds in the forward pass of one sample. Defaults to 0. */
  readonly multiplyAdds?: number;
  /** The entries per sample that the layer keeps for the backward pass. Defaults to its output, before and after an activation. */
  readonly savedEntries?: number;
  /** The number of attention scores of one sample. Defaults to 0. */
  readonly attentionScores?: number;
}

/** The context of a layer's forward pass. */
export interface LayerCall {
  /** TensorFlow.js. It is passed in rather than imported, so that code that only reads model files does not load it. */
  readonly core: typeof core;
  /** The settings that `specify` returned. */
  readonly config: LayerSpec['config'];
  /** One tensor for each variable that `specify` returned. */
  readonly variables: readonly core.Tensor[];
  readonly mode: Mode;
  /** Random seed for this layer at this step, used by dropout. */
  readonly seed: number;
  /** Whether any earlier layer is trainable. If not, the gradient of this layer's input is not needed. */
  readonly needsInputGradient: boolean;
  /** In `measure` mode, records the value of the statistic with the given variable index. */
  measured(variable: number, value: core.Tensor): void;
}

/** The part of one sequence that a layer gets during text generation. See `decoding.ts`. */
export interface DecodingStep {
  /** The positions of the inputs, as consecutive integers. A kernel that is replayed must read them from here. */
  readonly positions: core.Tensor;
  /** The number of positions that are already cached. */
  readonly start: number;
  /** The most positions that a sequence can have. */
  readonly context: number;
  /** Whether only the output at the last position is needed. */
  readonly isLastOnly: boolean;
  readonly cache: KeyValueCache;
}

/** What one layer keeps of earlier positions. The decoder disposes of it. */
export interface KeyValueCache {
  rows: core.Tensor | null;
}

/** `measure` computes batch norm statistics: dropout is off, and each layer normalizes with the current batch. */
export type Mode = 'train' | 'infer' | 'measure';

/**
 * Maximum size of one sample's activations at any layer (16 MiB). It just fits a 224 x 224 image with 64 channels, or
 * the logits of 64 tokens over a vocabulary of 65,000.
 */
export const MAX_SAMPLE_ENTRIES = 2 ** 22;

export const dimensionSchema = z.int().positive().max(MAX_SAMPLE_ENTRIES);

const shapeOfAtMost = (entries: number) =>
  z
    .array(dimensionSchema)
    .min(1)
    .max(8)
    .refine((shape) => elementCount(shape) <= entries, `must have at most ${entries} elements`);

export const shapeSchema = shapeOfAtMost(MAX_SAMPLE_ENTRIES);

/** A layer's output may be larger than a sample: GPT-2 has 51 million logits for one. */
export const MAX_OUTPUT_ENTRIES = 2 ** 26;

export const outputShapeSchema = shapeOfAtMost(MAX_OUTPUT_ENTRIES);

export function elementCount(shape: Shape): number {
  return shape.reduce((product, length) => product * length, 1);
}

export function sequenceShape(inputShape: Shape): readonly [length: number, width: number] {
  if (inputShape.length === 2) return inputShape as [number, number];
  throw invalidSetting('input', `expected the shape [length, width], got [${inputShape}]`);
}

/** Returns a `ZodError` for an invalid layer setting. */
export function invalidSetting(field: string, message: string): z.ZodError {
  return new z.ZodError([{ code: 'custom', path: [field], message, input: undefined }]);
}
