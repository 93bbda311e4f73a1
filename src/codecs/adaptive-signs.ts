import { AdaptiveBits } from '../entropy-coding/adaptive-bits.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../entropy-coding/range-coder.ts';
import type { Placed, TensorLayout } from '../sum/tensor-layout.ts';
import { countBits, gapsOf, readPositions } from './gaps.ts';
import { type Signs, signCodec } from './sign-codec.ts';
import { type CodecContext, invalidUpdate } from './update-codec.ts';

/** Payloads are padded to at most this many entries per byte, so the payload size limits the decoder's allocation. */
const MAX_ENTRIES_PER_BYTE = 4;
/** A gap's bit length is coded in `LENGTH_BITS` bits. The value `LONG` is an escape for longer gaps. */
const LENGTH_BITS = 4;
const LONG = 15;
/** Number of columns with their own sign statistics. Wider tensors share them between columns. */
const COLUMNS = 1024;
/** A column's running sign count is clamped to plus or minus this value. */
const MAX_BIAS = 4;

/**
 * A sign codec that uses adaptive arithmetic coding. For updates of a few hundred entries or more, it is about 10%
 * smaller than `signMagnitudeCodec`. It exploits two patterns: large entries cluster (in the rows of active inputs, and
 * in small tensors), and entries in one column (one output unit) tend to have the same sign.
 */
export const adaptiveSignsCodec = signCodec(4, 'adaptive-signs', { write, read });

function write({ positions, values }: Signs, { layout, range }: CodecContext): Uint8Array {
  const gaps = gapsOf(positions, range);
  const encoder = new RangeEncoder();
  codeNumber(encoder, gaps.length, countBits(range));
  const model = new EntryModel(layout, gaps.length, range.high - range.low);
  for (let i = 0; i < gaps.length; i++) {
    model.codeGap(encoder, gaps[i]!);
    model.codeSign(encoder, values[i]! < 0 ? 1 : 0, positions[i]!);
  }
  const bytes = encoder.finish();
  const least = Math.ceil(gaps.length / MAX_ENTRIES_PER_BYTE);
  if (bytes.length >= least) return bytes;
  const filled = new Uint8Array(least);
  filled.set(bytes);
  return filled;
}

function read(payload: Uint8Array, { layout, range }: CodecContext): Signs {
  let end = payload.length;
  while (end > 0 && payload[end - 1] === 0) end--;
  const decoder = new RangeDecoder(payload.subarray(0, end));
  const count = codeNumber(decoder, 0, countBits(range));
  const least = Math.ceil(count / MAX_ENTRIES_PER_BYTE);
  if (payload.length < least) throw invalidUpdate('payload', 'is truncated');
  if (payload.length > Math.max(least, end)) throw invalidUpdate('payload', 'has trailing bytes');
  if (count > range.high - range.low) throw invalidUpdate('payload', 'has more entries than its partition');
  const values = new Int32Array(count);
  const model = new EntryModel(layout, count, range.high - range.low);
  const readGap = () => model.codeGap(decoder, 0);
  const positions = readPositions(count, range, readGap, (i, position) => {
    values[i] = 1 - 2 * model.codeSign(decoder, 0, position);
  });
  decoder.finish();
  return { positions, values };
}

/** Codes the lowest `bits` bits of `value`, most significant byte first. */
function codeNumber(coder: BitCoder, value: number, bits: number): number {
  if (bits <= 8) return coder.codePlain(value, bits);
  const above = codeNumber(coder, value >>> 8, bits - 8);
  return 256 * above + coder.codePlain(value & 255, 8);
}

/** The probability model that predicts each entry of an update from the previous entries. */
class EntryModel {
  readonly #layout: TensorLayout;
  readonly #lengths = new AdaptiveBits((LONG + 1) << LENGTH_BITS);
  readonly #seconds = new AdaptiveBits(32);
  readonly #signs = new AdaptiveBits(2 * MAX_BIAS + 1);
  /** Moving average of the bit length of recent gaps, in units of 1/256. */
  #meanBitLength: number;
  #tensor: Placed | null = null;
  /** For each column of the current tensor, the number of negative entries minus the number of positive ones. */
  readonly #biases = new Int8Array(COLUMNS);

  constructor(layout: TensorLayout, count: number, length: number) {
    this.#layout = layout;
    this.#meanBitLength = 256 * (32 - Math.clz32(length / (count + 1)));
  }

  /** Codes a gap. Its bit length and second-highest bit are modeled, and the remaining bits are stored raw. */
  codeGap(coder: BitCoder, gap: number): number {
    const least = 31 - Math.clz32(gap + 1);
    const context = Math.min(LONG, this.#meanBitLength >> 8) << LENGTH_BITS;
    let digits = this.#lengths.codeTree(coder, Math.min(LONG, least), LENGTH_BITS, context);
    if (digits === LONG) digits += coder.codePlain(least - LONG, 4);
    this.#meanBitLength += (256 * digits + 128 - this.#meanBitLength) >> 4;
    if (digits === 0) return 0;
    const others = digits - 1;
    const second = this.#seconds.code(coder, ((gap + 1) >>> others) & 1, digits);
    const head = ((2 + second) << others) >>> 0;
    return head + codeNumber(coder, (gap + 1) & ((1 << others) - 1), others) - 1;
  }

  /** Codes the sign of the entry at `position`: 1 for negative, 0 for positive. */
  codeSign(coder: BitCoder, isNegative: number, position: number): number {
    const { offset, shape } = this.#tensorOf(position);
    const column = ((position - offset) % shape.at(-1)!) % COLUMNS;
    const bias = this.#biases[column]!;
    const coded = this.#signs.code(coder, isNegative, MAX_BIAS + bias);
    this.#biases[column] = Math.max(-MAX_BIAS, Math.min(MAX_BIAS, bias + 2 * coded - 1));
    return coded;
  }

  #tensorOf(position: number): Placed {
    const current = this.#tensor;
    if (current !== null && position < current.offset + current.size) return current;
    this.#biases.fill(0);
    this.#tensor = this.#layout.tensors.find(({ offset, size }) => position < offset + size)!;
    return this.#tensor;
  }
}
