import { AdaptiveBits } from '../../entropy-coding/adaptive-bits.ts';
import { invalidCode } from '../../entropy-coding/bits.ts';
import { NAT, NAT_BITS } from '../../entropy-coding/logistic.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../../entropy-coding/range-coder.ts';
import { Ratios } from '../../entropy-coding/ratios.ts';
import { productOf } from '../named/geometry.ts';
import { forEachLine } from './line-progress.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';

/** Header values for whether none, some or all of the entries are unpruned. */
const NONE = 0;
const SOME = 1;
const EVERY = 2;

/** The expected log magnitude of an entry is quantized into `BUCKETS` buckets, each one sixth of a nat wide. */
const BUCKETS = 8;
const BUCKETS_PER_NAT = 6;
/** The fixed-point count of one entry. Each row and column starts with a prior of eight average entries. */
const ENTRY = 256;
const PRIOR = 8 * ENTRY;

/**
 * Arithmetic coding conditioned on scale. Rows and columns of a weight matrix differ in magnitude, so each entry is
 * predicted from earlier entries whose row and column had a similar running magnitude.
 */
export const scalesCoder: TensorCoder = {
  id: 5,
  name: 'scales',

  encode(codes, context) {
    const encoder = new RangeEncoder();
    codeEntries(encoder, codes, context, survivalOf(codes));
    return encoder.finish();
  },

  decode(bytes, context) {
    const decoder = new RangeDecoder(bytes);
    const codes = new Uint8Array(productOf(context.shape));
    codeEntries(decoder, codes, context, NONE);
    decoder.finish();
    return codes;
  },
};

function survivalOf(codes: Uint8Array): number {
  if (codes.every((code) => code > 0)) return EVERY;
  return codes.some((code) => code > 0) ? SOME : NONE;
}

/** Encodes `codes`, or decodes into it. */
function codeEntries(coder: BitCoder, codes: Uint8Array, { shape, levels }: TensorContext, known: number): void {
  if (codes.length === 0) return;
  const survival = coder.codePlain(known, 2);
  if (survival === NONE) return;
  if (survival > EVERY) throw invalidCode('has an invalid sparsity flag');
  if (levels === 0) throw invalidCode('has unpruned weights but an empty codebook');
  const columns = shape.at(-1) ?? 1;
  const model = new RowModel(columns, levels, survival === SOME);
  forEachLine(codes.length / columns, columns, (row) => model.code(coder, codes, row * columns));
}

/** Codes one row after another, and tracks the magnitude of that row and of each column relative to the whole tensor. */
class RowModel {
  readonly #columns: number;
  readonly #levels: number;
  /** Null if nothing is pruned. */
  readonly #survivors: AdaptiveBits | null;
  readonly #values: CodeTree;
  /** The ratio of each column, and then that of the current row. */
  readonly #scales: Ratios;
  /** The sum of magnitudes and the number of entries seen so far. Both start at 1. */
  #sum = 1;
  #count = 1;

  constructor(columns: number, levels: number, isPruned: boolean) {
    this.#columns = columns;
    this.#levels = levels;
    this.#survivors = isPruned ? new AdaptiveBits(BUCKETS) : null;
    this.#values = new CodeTree(levels);
    this.#scales = new Ratios(columns + 1, PRIOR);
  }

  /** Codes the row that starts at the entry `first`. */
  code(coder: BitCoder, codes: Uint8Array, first: number): void {
    const survivors = this.#survivors;
    const scales = this.#scales;
    const columns = this.#columns;
    scales.reset(columns);
    for (let column = 0, at = first; column < columns; column++, at++) {
      const bucket = bucketOf(scales.log(columns) + scales.log(column));
      let relative = 0;
      this.#count++;
      if (survivors === null || survivors.code(coder, +(codes[at]! > 0), bucket) === 1) {
        const code = this.#values.code(coder, codes[at]!, bucket);
        codes[at] = code;
        const size = 1 + Math.abs(2 * code - this.#levels - 1);
        this.#sum += size;
        relative = Math.floor((size * this.#count) / (this.#sum / ENTRY));
      }
      scales.add(columns, relative, ENTRY);
      scales.add(column, relative, ENTRY);
    }
  }
}

/** Rounds an expected log magnitude, in units of 1/`NAT` nats, to its bucket. */
function bucketOf(log: number): number {
  return Math.max(0, Math.min(BUCKETS - 1, BUCKETS / 2 + ((BUCKETS_PER_NAT * log + NAT / 2) >> NAT_BITS)));
}

/** Codes an unpruned weight's code bit by bit, most significant first, with separate counts for each scale bucket. */
class CodeTree {
  readonly #levels: number;
  readonly #bits: number;
  readonly #model: AdaptiveBits;

  constructor(levels: number) {
    this.#levels = levels;
    this.#bits = 32 - Math.clz32(levels - 1);
    this.#model = new AdaptiveBits(BUCKETS << this.#bits);
  }

  code(coder: BitCoder, code: number, bucket: number): number {
    let node = 1;
    for (let bit = this.#bits - 1; bit >= 0; bit--) {
      // Skip the bit if a 1 would put the code past the end of the codebook.
      const isOpen = ((2 * node + 1) << bit) - (1 << this.#bits) < this.#levels;
      const context = (bucket << this.#bits) + node;
      node = 2 * node + (isOpen ? this.#model.code(coder, ((code - 1) >>> bit) & 1, context) : 0);
    }
    return node - (1 << this.#bits) + 1;
  }
}
