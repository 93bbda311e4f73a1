import * as z from 'zod';

/** The most categories of a column that a model file stores by name. A column with more is hashed. */
export const MAX_CATEGORIES = 256;
/** The most inputs of a table's hashed columns. The default model then has a million parameters. */
export const MAX_HASHED_INPUTS = 16_384;
/** The maximum number of input columns that a model file stores. */
const MAX_COLUMNS = 65_536;
/** The longest column name or category that a model file stores. */
export const MAX_TEXT_LENGTH = 1000;

const name = z.string().max(MAX_TEXT_LENGTH);

/**
 * The preprocessing of one input column. A missing cell sets the column's inputs to 0. If `missing` is true, the column
 * has an extra indicator input that is 1 for missing cells.
 */
const columnSchema = z.discriminatedUnion('kind', [
  /** One input: (value - mean) / deviation. Dates are days since 1970. */
  z.strictObject({
    kind: z.literal('number'),
    name,
    mean: z.number(),
    deviation: z.number().positive(),
    missing: z.boolean(),
    /** The greatest distance of a training value from the mean, in standard deviations. See `clipLimit`. */
    maxDeviations: z.number().min(0).optional(),
    /** How the training values were written, if not as plain numbers. Only warnings depend on it. */
    unit: z.enum(['date', 'percent']).optional(),
  }),
  /** One-hot encoded, with one input per category. */
  z.strictObject({
    kind: z.literal('category'),
    name,
    values: z.array(name).min(1).max(MAX_CATEGORIES),
    missing: z.boolean(),
  }),
  /** Many or long categories: one input for each of `hashes`, and `buckets` that the others share. See `HASHED_ENCODING`. */
  z.strictObject({
    kind: z.literal('hashed'),
    name,
    hashes: z.array(z.uint32()).max(MAX_HASHED_INPUTS),
    buckets: z.int().min(0).max(MAX_HASHED_INPUTS),
    caseSensitive: z.boolean(),
    missing: z.boolean(),
  }),
]);

/** How the rows of a table are converted to model inputs. */
export const tablePreparationSchema = z.strictObject({
  kind: z.literal('table'),
  columns: z.array(columnSchema).min(1).max(MAX_COLUMNS),
  /** The name of the target column. */
  target: name,
  /** The columns that hold durations or times of day, which are read as seconds. The target may be among them. */
  durations: z.array(name).max(MAX_COLUMNS).optional(),
});

export type TablePreparation = z.infer<typeof tablePreparationSchema>;
export type PreparedColumn = TablePreparation['columns'][number];
export type NumberColumn = Extract<PreparedColumn, { kind: 'number' }>;
export type CategoryColumn = Extract<PreparedColumn, { kind: 'category' }>;
export type HashedColumn = Extract<PreparedColumn, { kind: 'hashed' }>;

/** Returns the number of model inputs for a column. */
export function widthOf(column: PreparedColumn): number {
  const indicator = column.missing ? 1 : 0;
  if (column.kind === 'hashed') return column.hashes.length + column.buckets + indicator;
  return (column.kind === 'number' ? 1 : column.values.length) + indicator;
}
