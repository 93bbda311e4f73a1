import * as z from 'zod';

/** Different texts of a column that become inputs of a network. */
export const MAX_CATEGORIES = 256;
/** Inputs of a network: more than the layers take. */
const MAX_COLUMNS = 65_536;
/** The longest column name or category that a model file stores. */
export const MAX_TEXT_LENGTH = 1000;

const name = z.string().max(MAX_TEXT_LENGTH);

/** Inputs in the order of the columns; a cell without a value is 0 in each, and 1 in one of its own where `missing` is true. */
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
  /** An input for each text, which is 1 where the cell has it. */
  z.strictObject({
    kind: z.literal('category'),
    name,
    values: z.array(name).min(1).max(MAX_CATEGORIES),
    missing: z.boolean(),
  }),
]);

/** How a table's rows become a network's inputs, and its outputs the numbers of a column. */
export const tablePreparationSchema = z.strictObject({
  kind: z.literal('table'),
  columns: z.array(columnSchema).min(1).max(MAX_COLUMNS),
  /** The column that is learned. */
  target: name,
});

export type TablePreparation = z.infer<typeof tablePreparationSchema>;
export type PreparedColumn = TablePreparation['columns'][number];
export type NumberColumn = Extract<PreparedColumn, { kind: 'number' }>;
export type CategoryColumn = Extract<PreparedColumn, { kind: 'category' }>;

/** Inputs that a column becomes. */
export function widthOf(column: PreparedColumn): number {
  return (column.kind === 'number' ? 1 : column.values.length) + (column.missing ? 1 : 0);
}
