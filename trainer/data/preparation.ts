import * as z from 'zod';
import { numbersPreparationSchema } from './arrays/numbers-preparation.ts';
import { tablePreparationSchema } from './tables/table-preparation.ts';
import { tokensSchema } from './text/tokens.ts';

const name = z.string().max(200);

/** Image input. Each channel is normalized as (byte / 255 - mean) / deviation. */
const imageInputSchema = z.strictObject({
  kind: z.literal('images'),
  /** Height, width, channels. */
  shape: z.tuple([z.int().positive(), z.int().positive(), z.int().positive()]),
  mean: z.array(z.number()),
  deviation: z.array(z.number().positive()),
  /** Significant bits of the samples in 16-bit PNG files. The default is 16. */
  bitDepth: z.int().min(1).max(16).optional(),
  /** Gray level that transparent pixels are composited onto. The default is 255 (white). */
  background: z.int().min(0).max(255).optional(),
});

/** Text input: a sequence of token IDs whose length is the model's context length. */
const textSchema = z.strictObject({ kind: z.literal('text'), tokens: tokensSchema });

const scaleSchema = z.strictObject({ mean: z.number(), deviation: z.number().positive() });

/** Identifies the samples that a run has held out of data without a test split. */
const holdoutSchema = z.strictObject({
  /** The seed that has selected them. */
  seed: z.int().min(0),
  samples: z.int().min(0),
  /** A hash of the first few. */
  digest: z.string().max(64),
});

/** The preprocessing of a model's inputs and the names of its outputs. This is all that inference on raw data needs. */
export const preparationSchema = z.strictObject({
  input: z.discriminatedUnion('kind', [imageInputSchema, textSchema, tablePreparationSchema, numbersPreparationSchema]),
  /** The name of each output (a class, label or column), or null if the outputs have no names. */
  outputs: z.array(name).max(65_536).nullable(),
  /**
   * For regression: the model predicts (value - mean) / deviation for each output. Empty or omitted for other tasks.
   */
  scale: z.array(scaleSchema).max(65_536).optional(),
  holdout: holdoutSchema.optional(),
});

export type Preparation = z.infer<typeof preparationSchema>;
