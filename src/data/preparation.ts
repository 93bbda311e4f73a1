import * as z from 'zod';
import { numbersPreparationSchema } from './arrays/numbers-preparation.ts';
import { tablePreparationSchema } from './tables/table-preparation.ts';
import { tokensSchema } from './text/tokens.ts';

const name = z.string().max(200);

/** Pixels of a picture: (byte / 255 - mean) / deviation of each channel. */
const picturesSchema = z.strictObject({
  kind: z.literal('pictures'),
  /** Height, width, channels. */
  shape: z.tuple([z.int().positive(), z.int().positive(), z.int().positive()]),
  mean: z.array(z.number()),
  deviation: z.array(z.number().positive()),
  /** Significant bits of the samples in 16-bit PNG files. The default is 16. */
  bitDepth: z.int().min(1).max(16).optional(),
  /** Gray level that transparent pixels are composited onto. The default is 255 (white). */
  background: z.int().min(0).max(255).optional(),
});

/** Numbers of tokens, as many as the network takes at a time. */
const textSchema = z.strictObject({ kind: z.literal('text'), tokens: tokensSchema });

const scaleSchema = z.strictObject({ mean: z.number(), deviation: z.number().positive() });

/** How samples are made of what people have, and what a network's outputs are called: all that is needed to ask it about new data. */
export const preparationSchema = z.strictObject({
  input: z.discriminatedUnion('kind', [picturesSchema, textSchema, tablePreparationSchema, numbersPreparationSchema]),
  /** A name for each output: of classes, labels or columns; null where they have none. */
  outputs: z.array(name).max(65_536).nullable(),
  /** Of outputs that say numbers: each is (value - mean) / deviation. Empty or left out where they do not. */
  scale: z.array(scaleSchema).max(65_536).optional(),
});

export type Preparation = z.infer<typeof preparationSchema>;
