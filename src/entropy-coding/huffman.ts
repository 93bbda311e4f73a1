import { type BitReader, type BitWriter, invalidCode } from './bits.ts';

/**
 * The longest Huffman code, in bits. The limit keeps the length table small and lets each code be written in one call.
 * It only affects symbols rarer than 1 in 10,000, and its cost is negligible.
 */
export const MAX_CODE_LENGTH = 15;
const LENGTH_BITS = 4;

/**
 * Returns the optimal code length for each symbol, at most `MAX_CODE_LENGTH`, or 0 for a symbol whose count is 0. Uses
 * the package-merge algorithm (Larmore and Hirschberg, A fast algorithm for optimal length-limited Huffman codes,
 * 1990): a symbol's length is the number of times it appears in the 2n - 2 lightest items of the final list.
 */
export function codeLengths(counts: Uint32Array): Uint8Array {
  const lengths = new Uint8Array(counts.length);
  const leaves = Array.from(counts, (weight, symbol) => ({ weight, symbols: [symbol] }))
    .filter(({ weight }) => weight > 0)
    .sort((one, other) => one.weight - other.weight);
  if (leaves.length === 1) lengths[leaves[0]!.symbols[0]!] = 1;
  if (leaves.length < 2) return lengths;
  let items = leaves;
  for (let level = 1; level < MAX_CODE_LENGTH; level++) {
    const packages = Array.from({ length: items.length >> 1 }, (_, pair) => {
      const one = items[2 * pair]!;
      const other = items[2 * pair + 1]!;
      return { weight: one.weight + other.weight, symbols: [...one.symbols, ...other.symbols] };
    });
    items = [...leaves, ...packages].sort((one, other) => one.weight - other.weight);
  }
  for (const { symbols } of items.slice(0, 2 * leaves.length - 2)) {
    for (const symbol of symbols) lengths[symbol]!++;
  }
  return lengths;
}

/** Writes symbols in a canonical Huffman code, preceded by the table of code lengths that defines it. */
export class HuffmanWriter {
  readonly #writer: BitWriter;
  readonly #lengths: Uint8Array;
  readonly #codes: Uint16Array;

  /** @param counts how often each symbol will be written */
  constructor(writer: BitWriter, counts: Uint32Array) {
    this.#writer = writer;
    this.#lengths = codeLengths(counts);
    this.#codes = canonicalCodes(this.#lengths);
    writeLengths(writer, this.#lengths);
  }

  write(symbol: number): void {
    this.#writer.write(this.#codes[symbol]!, this.#lengths[symbol]!);
  }
}

/**
 * Reads the output of a `HuffmanWriter` with the same alphabet size. Throws MESSAGE_INVALID for a bad table or code.
 */
export class HuffmanReader {
  readonly #reader: BitReader;
  /** The length of the longest code. */
  readonly #bits: number;
  /** For each value of the next `#bits` bits: `symbol << LENGTH_BITS | length`, or 0 if no code starts that way. */
  readonly #table: Int32Array;

  constructor(reader: BitReader, symbols: number) {
    this.#reader = reader;
    const lengths = readLengths(reader, symbols);
    const taken = lengths.reduce((sum, length) => sum + (length > 0 ? 2 ** -length : 0), 0);
    if (taken > 1) throw invalidCode('has a Huffman table with too many codes');
    this.#bits = Math.max(1, ...lengths);
    this.#table = new Int32Array(1 << this.#bits);
    for (const [symbol, code] of canonicalCodes(lengths).entries()) {
      const length = lengths[symbol]!;
      const free = this.#bits - length;
      if (length > 0) this.#table.fill((symbol << LENGTH_BITS) | length, code << free, (code + 1) << free);
    }
  }

  read(): number {
    const entry = this.#table[this.#reader.peek(this.#bits)]!;
    if (entry === 0) throw invalidCode('has a code that is not in its Huffman table');
    this.#reader.skip(entry & ((1 << LENGTH_BITS) - 1));
    return entry >> LENGTH_BITS;
  }
}

/** Numbers the symbols in order of their code lengths, and of themselves within each length. */
function canonicalCodes(lengths: Uint8Array): Uint16Array {
  const codes = new Uint16Array(lengths.length);
  for (let length = 1, code = 0; length <= MAX_CODE_LENGTH; length++, code <<= 1) {
    for (let symbol = 0; symbol < lengths.length; symbol++) if (lengths[symbol] === length) codes[symbol] = code++;
  }
  return codes;
}

/** Delta-codes the lengths, because neighboring symbols have similar frequencies. */
function writeLengths(writer: BitWriter, lengths: Uint8Array): void {
  let before = 0;
  for (const length of lengths) {
    const difference = length - before;
    writer.writeUnary(difference > 0 ? 2 * difference - 1 : -2 * difference);
    before = length;
  }
}

function readLengths(reader: BitReader, symbols: number): Uint8Array {
  let length = 0;
  return new Uint8Array(symbols).map(() => {
    const folded = reader.readUnary(2 * MAX_CODE_LENGTH);
    length += folded % 2 === 1 ? (folded + 1) / 2 : -folded / 2;
    if (length < 0 || length > MAX_CODE_LENGTH) throw invalidCode('has a Huffman code length out of bounds');
    return length;
  });
}
