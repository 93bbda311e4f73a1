import type { Tensor2D } from '@tensorflow/tfjs-core';
import * as z from 'zod';
import { fused } from './fused.ts';
import { dimensionSchema, elementCount, type Layer, sequenceShape } from './layer.ts';
import { frozenIf, learningSettings, storedLearning } from './weights.ts';

/** Standard deviation of the initial embeddings, as in GPT-2. */
const DEVIATION = 0.02;

const embeddingSchema = z.object({ input_dim: dimensionSchema, output_dim: dimensionSchema, ...learningSettings });

/** A lookup table that maps token IDs to learned vectors. */
export const embedding: Layer = {
  prefix: 'embedding',
  specify(config, inputShape) {
    const { input_dim, output_dim, trainable, deviation } = embeddingSchema.parse(config);
    const initializer = { mean: 0, deviation: deviation ?? DEVIATION };
    const table = { name: 'embeddings', shape: [input_dim, output_dim], role: 'embedding' as const, initializer };
    return {
      config: { input_dim, output_dim, ...storedLearning({ trainable, deviation }) },
      outputShape: [...inputShape, output_dim],
      variables: frozenIf(trainable === false, [table]),
    };
  },
  call([x], { core, variables }) {
    const table = variables[0] as Tensor2D;
    const tokens = core.reshape(x!, [-1]);
    const rows = fused(core, 'Embed', { table, tokens }, {}) ?? core.gather(table, core.cast(tokens, 'int32'));
    return core.reshape(rows, [...x!.shape, table.shape[1]]);
  },
};

const positionSchema = z.object({ ...learningSettings });

/** Adds a learned vector for each position in the sequence. */
export const positionEmbedding: Layer = {
  prefix: 'position_embedding',
  specify(config, inputShape) {
    const { trainable, deviation } = positionSchema.parse(config);
    const shape = sequenceShape(inputShape);
    const initializer = { mean: 0, deviation: deviation ?? DEVIATION };
    const table = { name: 'embeddings', shape, role: 'embedding' as const, initializer };
    return {
      config: storedLearning({ trainable, deviation }),
      outputShape: inputShape,
      variables: frozenIf(trainable === false, [table]),
    };
  },
  call: ([x], { core, variables }) => core.add(x!, variables[0]!),
};

const tiedSchema = z.object({ units: dimensionSchema, tied_to: z.string().max(64) });

/**
 * An output layer that shares its weights with an embedding (Press and Wolf, "Using the output embedding", EACL 2017).
 */
export const tiedLogits: Layer = {
  prefix: 'tied_logits',
  specify(config, inputShape) {
    const { units, tied_to } = tiedSchema.parse(config);
    return {
      config: { units, tied_to },
      outputShape: [...inputShape.slice(0, -1), units],
      variables: [],
      tiedShape: [units, inputShape.at(-1)!],
      multiplyAdds: elementCount(inputShape) * units,
    };
  },
  call([x], { core, variables }) {
    const rows = core.reshape(x!, [-1, x!.shape.at(-1)!]) as Tensor2D;
    const logits = core.matMul(rows, variables[0] as Tensor2D, false, true);
    return core.reshape(logits, [...x!.shape.slice(0, -1), -1]);
  },
};
