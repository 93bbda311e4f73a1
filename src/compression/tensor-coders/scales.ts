import { AdaptiveBits } from '../../entropy-coding/adaptive-bits.ts';
import { invalidCode } from '../../entropy-coding/invalid-code.ts';
import { NAT } from '../../entropy-coding/logistic.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../../entropy-coding/range-coder.ts';
import { Ratios } from '../../entropy-coding/ratios.ts';
import { entriesOf } from './survivors.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';

/** How many entries survive. */
const NONE = 0;
const SOME = 1;
const EVERY = 2;

/** How large weights are where an entry lies, in degrees of a sixth of a nat. */
const DEGREES = 8;
const DEGREES_PER_NAT = 6;
/** What one entry counts in the sums of its row and column, and how many usual ones these begin with. */
const ENTRY = 256;
const PRIOR = 8 * ENTRY;

/**
 * Units and their inputs differ in how large their weights are. So each entry is predicted from how often its value came where the
 * weights of row and column, as far as they are known, were as large.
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
    const codes = new Uint8Array(entriesOf(context));
    codeEntries(decoder, codes, context, NONE);
    decoder.finish();
    return codes;
  },
};

function survivalOf(codes: Uint8Array): number {
  if (codes.every((code) => code > 0)) return EVERY;
  return codes.some((code) => code > 0) ? SOME : NONE;
}

/** Codes all entries of `codes`, which a decoder overwrites. */
function codeEntries(coder: BitCoder, codes: Uint8Array, { shape, levels }: TensorContext, known: number): void {
  if (codes.length === 0) return;
  const survival = coder.codePlain(known, 2);
  if (survival === NONE) return;
  if (survival > EVERY) throw invalidCode('has another share of survivors than none, some or all');
  if (levels === 0) throw invalidCode('has survivors where there are no values');
  const columns = shape.at(-1) ?? 1;
  const scales = new Scales(codes.length / columns, columns);
  const survivors = new AdaptiveBits(DEGREES);
  const values = new CodeTree(levels);
  for (let row = 0, at = 0; row * columns < codes.length; row++) {
    for (let column = 0; column < columns; column++, at++) {
      const degree = scales.degree(row, column);
      const survives = survival === EVERY || survivors.code(coder, codes[at]! > 0 ? 1 : 0, degree) === 1;
      codes[at] = survives ? values.code(coder, codes[at]!, degree) : 0;
      scales.add(row, column, survives ? 1 + Math.abs(2 * codes[at]! - levels - 1) : 0);
    }
  }
}

/** How large the entries of each row and column are, beside all of them. */
class Scales {
  readonly #rows: Ratios;
  readonly #columns: Ratios;
  /** Of all entries so far, and how many these are; both begin with one. */
  #sum = 1;
  #count = 1;

  constructor(rows: number, columns: number) {
    this.#rows = new Ratios(rows, PRIOR);
    this.#columns = new Ratios(columns, PRIOR);
  }

  degree(row: number, column: number): number {
    const nats = this.#rows.log(row) + this.#columns.log(column);
    const degree = DEGREES / 2 + Math.floor((DEGREES_PER_NAT * nats) / NAT + 0.5);
    return Math.max(0, Math.min(DEGREES - 1, degree));
  }

  add(row: number, column: number, size: number): void {
    this.#sum += size;
    this.#count++;
    const relative = Math.floor((ENTRY * size * this.#count) / this.#sum);
    this.#rows.add(row, relative, ENTRY);
    this.#columns.add(column, relative, ENTRY);
  }
}

/** Codes of survivors, bit after bit from the highest, as often as they came at each degree. */
class CodeTree {
  readonly #levels: number;
  readonly #bits: number;
  readonly #model: AdaptiveBits;

  constructor(levels: number) {
    this.#levels = levels;
    this.#bits = 32 - Math.clz32(levels - 1);
    this.#model = new AdaptiveBits(DEGREES << this.#bits);
  }

  code(coder: BitCoder, code: number, degree: number): number {
    let node = 1;
    for (let bit = this.#bits - 1; bit >= 0; bit--) {
      // The first code with a one here may be beyond the last.
      const isOpen = ((2 * node + 1) << bit) - (1 << this.#bits) < this.#levels;
      const context = (degree << this.#bits) + node;
      node = 2 * node + (isOpen ? this.#model.code(coder, ((code - 1) >>> bit) & 1, context) : 0);
    }
    return node - (1 << this.#bits) + 1;
  }
}
