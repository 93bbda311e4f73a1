import { AdaptiveBits } from '../../entropy-coding/adaptive-bits.ts';
import { invalidCode } from '../../entropy-coding/invalid-code.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../../entropy-coding/range-coder.ts';
import { codeTensor } from './context.ts';
import { entriesOf } from './survivors.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';
import { survey } from './tensor-statistics.ts';

/** Where windows come so often each, on average, their places are worth a look. */
const LEAST_TIMES = 2;

/**
 * For convolutions whose windows, from one channel to one filter, are few different ones: these once, then which of them each is (Son et al.,
 * Clustering Convolutional Kernels, ECCV 2018, section 3).
 */
export const windowsCoder: TensorCoder = {
  id: 4,
  name: 'windows',

  suits(codes, context) {
    if (context.shape.length !== 4) return false;
    return LEAST_TIMES * differentWindows(codes, context).count <= codes.length / rowsOf(context);
  },

  encode(codes, context) {
    const encoder = new RangeEncoder();
    if (codes.length === 0) return encoder.finish();
    const { count, places } = differentWindows(codes, context);
    const windows = new Uint8Array(rowsOf(context) * count);
    places.forEach((place, column) => {
      for (let row = 0; row * count < windows.length; row++) {
        windows[row * count + place] = codes[row * places.length + column]!;
      }
    });
    codeCount(encoder, count);
    const dictionary = dictionaryOf(context, count);
    codeTensor(encoder, windows, dictionary, survey(windows, dictionary));
    codePlaces(encoder, places, count);
    return encoder.finish();
  },

  decode(bytes, context) {
    const decoder = new RangeDecoder(bytes);
    const codes = new Uint8Array(entriesOf(context));
    const rows = rowsOf(context);
    if (codes.length > 0) {
      const places = new Uint32Array(codes.length / rows);
      const count = codeCount(decoder, 0);
      if (count > places.length) throw invalidCode('has more windows than there are');
      const windows = new Uint8Array(rows * count);
      codeTensor(decoder, windows, dictionaryOf(context, count), { density: 0, side: 0, negatives: 0 });
      codePlaces(decoder, places, count);
      for (let row = 0, at = 0; row < rows; row++)
        for (const place of places) codes[at++] = windows[row * count + place]!;
    }
    decoder.finish();
    return codes;
  },
};

/** Entries of a window; those of a tensor that is none of a convolution stand alone. */
function rowsOf({ shape }: TensorContext): number {
  return shape.slice(0, -2).reduce((product, side) => product * side, 1);
}

function dictionaryOf({ shape, levels }: TensorContext, count: number): TensorContext {
  return { shape: [...shape.slice(0, -2), count], levels };
}

/** How many different ones there are, and the place of each window among them, in the order in which they come first. */
function differentWindows(codes: Uint8Array, context: TensorContext): { count: number; places: Uint32Array } {
  const columns = codes.length / rowsOf(context);
  const known = new Map<string, number>();
  const places = Uint32Array.from({ length: columns }, (_, column) => {
    let window = '';
    for (let at = column; at < codes.length; at += columns) window += String.fromCharCode(codes[at]!);
    const place = known.get(window) ?? known.size;
    if (place === known.size) known.set(window, place);
    return place;
  });
  return { count: known.size, places };
}

/** How many bits its highest place has, then that place. */
function codeCount(coder: BitCoder, count: number): number {
  const bits = coder.codePlain(bitsFor(count), 5);
  let last = 0;
  for (let bit = bits - 1; bit >= 0; bit--) last = 2 * last + coder.codePlain(((count - 1) >>> bit) & 1, 1);
  return last + 1;
}

const bitsFor = (count: number) => 32 - Math.clz32(Math.max(0, count - 1));

/** Overwrites `places` where it decodes. */
function codePlaces(coder: BitCoder, places: Uint32Array, count: number): void {
  const bits = bitsFor(count);
  const model = new AdaptiveBits(2 ** bits);
  for (let i = 0; i < places.length; i++) {
    const place = model.codeTree(coder, places[i]!, bits, 0);
    if (place >= count) throw invalidCode('names a window that there is not');
    places[i] = place;
  }
}
