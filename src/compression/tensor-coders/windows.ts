import { AdaptiveBits } from '../../entropy-coding/adaptive-bits.ts';
import { invalidCode } from '../../entropy-coding/bits.ts';
import { type BitCoder, RangeDecoder, RangeEncoder } from '../../entropy-coding/range-coder.ts';
import { productOf } from '../named/geometry.ts';
import { codeTensor } from './context.ts';
import type { TensorCoder, TensorContext } from './tensor-coder.ts';
import { statisticsOf } from './tensor-statistics.ts';

/** This coder is tried only if each distinct window occurs at least this many times on average. */
const MIN_REPEATS = 2;

/**
 * Dictionary coding for convolutions with few distinct windows (the 2D kernel from one channel to one filter). Stores
 * each distinct window once, then an index for each occurrence (Son et al., Clustering Convolutional Kernels, ECCV
 * 2018, section 3).
 */
export const windowsCoder: TensorCoder = {
  id: 4,
  name: 'windows',

  suits(codes, context) {
    if (context.shape.length !== 4) return false;
    return MIN_REPEATS * distinctWindows(codes, context).count <= codes.length / rowsOf(context);
  },

  encode(codes, context) {
    const encoder = new RangeEncoder();
    if (codes.length === 0) return encoder.finish();
    const { count, places } = distinctWindows(codes, context);
    const windows = new Uint8Array(rowsOf(context) * count);
    places.forEach((place, column) => {
      for (let row = 0; row * count < windows.length; row++) {
        windows[row * count + place] = codes[row * places.length + column]!;
      }
    });
    codeCount(encoder, count);
    const dictionary = dictionaryOf(context, count);
    codeTensor(encoder, windows, dictionary, statisticsOf(windows, dictionary));
    codeIndices(encoder, places, count);
    return encoder.finish();
  },

  decode(bytes, context) {
    const decoder = new RangeDecoder(bytes);
    const codes = new Uint8Array(productOf(context.shape));
    const rows = rowsOf(context);
    if (codes.length > 0) {
      const places = new Uint32Array(codes.length / rows);
      const count = codeCount(decoder, 0);
      if (count > places.length) throw invalidCode('has more dictionary windows than the tensor has windows');
      const windows = new Uint8Array(rows * count);
      codeTensor(decoder, windows, dictionaryOf(context, count), { density: 0, side: 0, negatives: 0 });
      codeIndices(decoder, places, count);
      for (let row = 0, at = 0; row < rows; row++) {
        for (const place of places) codes[at++] = windows[row * count + place]!;
      }
    }
    decoder.finish();
    return codes;
  },
};

/** Returns the number of entries in a window, which is 1 if the tensor is not a convolution kernel. */
function rowsOf({ shape }: TensorContext): number {
  return productOf(shape.slice(0, -2));
}

function dictionaryOf({ shape, levels }: TensorContext, count: number): TensorContext {
  return { shape: [...shape.slice(0, -2), count], levels };
}

/** Numbers the distinct windows in order of first appearance. Returns their count and each window's number. */
function distinctWindows(codes: Uint8Array, context: TensorContext): { count: number; places: Uint32Array } {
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

/** Codes the dictionary size as the bit length of `count - 1`, followed by those bits. */
function codeCount(coder: BitCoder, count: number): number {
  const bits = coder.codePlain(bitsFor(count), 5);
  let last = 0;
  for (let bit = bits - 1; bit >= 0; bit--) last = 2 * last + coder.codePlain(((count - 1) >>> bit) & 1, 1);
  return last + 1;
}

const bitsFor = (count: number) => 32 - Math.clz32(Math.max(0, count - 1));

/** Encodes the dictionary indices in `places`, or decodes into it. */
function codeIndices(coder: BitCoder, places: Uint32Array, count: number): void {
  const bits = bitsFor(count);
  const model = new AdaptiveBits(2 ** bits);
  for (let i = 0; i < places.length; i++) {
    const place = model.codeTree(coder, places[i]!, bits, 0);
    if (place >= count) throw invalidCode('has a window index outside its dictionary');
    places[i] = place;
  }
}
