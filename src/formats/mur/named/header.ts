import * as z from 'zod';
import { fanInOf, outputAxes, productOf } from '../../../compression/named/geometry.ts';

/** The size of an element of each type. The names are those of safetensors. */
export const ELEMENT_BYTES = {
  F64: 8,
  F32: 4,
  F16: 2,
  BF16: 2,
  F8_E4M3: 1,
  F8_E5M2: 1,
  I64: 8,
  I32: 4,
  I16: 2,
  I8: 1,
  U8: 1,
  BOOL: 1,
} as const;
export type Dtype = keyof typeof ELEMENT_BYTES;

export const MAX_HEADER_BYTES = 2 ** 24;
/** Far more than fits on one machine, and few enough that byte offsets stay exact integers. */
const MAX_ENTRIES = 2 ** 36;
/** A block has about this many entries, and at most `MAX_BLOCK`. */
const BLOCK = 2 ** 20;
const MAX_BLOCK = 2 ** 24;

const name = z.string().max(512);
const gridSchema = z.strictObject({ bits: z.int().min(2).max(8), groupSize: z.int().min(1) });
export type IntegerGrid = z.infer<typeof gridSchema>;

const tensorSchema = z
  .strictObject({
    name,
    /** The other names of a tied weight. */
    aliases: z.array(name).max(1024).optional(),
    dtype: z.enum(Object.keys(ELEMENT_BYTES) as Dtype[]),
    shape: z.array(z.int().min(0)).max(16),
    outputAxis: z.enum(outputAxes).optional(),
    grid: gridSchema.optional(),
  })
  .refine(({ shape }) => productOf(shape) <= MAX_ENTRIES, 'is too large')
  .refine(
    ({ shape, outputAxis = 'first', grid }) => !grid || fanInOf({ shape, outputAxis }) % grid.groupSize === 0,
    'has a group size that does not fit its shape',
  );
export type NamedTensor = z.infer<typeof tensorSchema>;

export const headerSchema = z
  .strictObject({ fingerprint: z.string().regex(/^[0-9a-f]{0,64}$/), tensors: z.array(tensorSchema).max(60_000) })
  .refine(({ tensors }) => {
    const names = tensors.flatMap(namesOf);
    return new Set(names).size === names.length;
  }, 'has two tensors with one name');
export type NamedHeader = z.infer<typeof headerSchema>;

export function namesOf({ name, aliases = [] }: NamedTensor): string[] {
  return [name, ...aliases];
}

export function entriesOf({ tensors }: NamedHeader): number {
  return tensors.reduce((sum, { shape }) => sum + productOf(shape), 0);
}

export function byteLengthOf({ dtype, shape }: NamedTensor | BlockShape): number {
  return ELEMENT_BYTES[dtype] * productOf(shape);
}

/** Consecutive entries of a tensor that are coded together, as a row-major matrix. */
export interface BlockShape {
  readonly dtype: Dtype;
  readonly shape: readonly [rows: number, columns: number];
  readonly outputAxis: 'first' | 'last';
  readonly grid: IntegerGrid | undefined;
}

/** Splits a tensor into blocks of whole rows and whole groups. If those are too long, it is split as a flat vector. */
export function* blocksOf({ dtype, shape, outputAxis = 'first', grid }: NamedTensor): Generator<BlockShape> {
  const size = productOf(shape);
  const isLast = outputAxis === 'last' && shape.length > 1;
  const columns = isLast ? shape.at(-1)! : fanInOf({ shape, outputAxis });
  const unit = columns * (isLast && grid ? grid.groupSize : 1);
  const isFlat = unit > MAX_BLOCK;
  const length = isFlat ? BLOCK : unit * Math.max(1, Math.floor(BLOCK / unit));
  for (let first = 0; first < size; first += length) {
    const count = Math.min(length, size - first);
    if (isFlat) yield { dtype, shape: [1, count], outputAxis: 'first', grid: undefined };
    else yield { dtype, shape: [count / columns, columns], outputAxis: isLast ? 'last' : 'first', grid };
  }
}
