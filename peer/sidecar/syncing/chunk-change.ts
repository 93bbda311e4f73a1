import { sampleEntries } from '../../replica/guards/step-size.ts';
import { bytesOf } from '../../replica/region.ts';

/** How a chunk of the weights has changed: the largest change of an entry, and the root mean square before and after. */
export interface ChunkChange {
  readonly largest: number;
  readonly rmsBefore: number;
  readonly rmsAfter: number;
}

/** Measures a sample of the entries. If most of that is unchanged, it may miss those that train, so all are measured. */
export function changeOf(before: Float32Array, after: Float32Array): ChunkChange {
  const [from, to] = [Float32Array.from(sampleEntries(before)), Float32Array.from(sampleEntries(after))];
  const changed = to.filter((value, k) => value !== from[k]).length;
  const isRepresentative = 2 * changed >= to.length || Buffer.compare(bytesOf(before), bytesOf(after)) === 0;
  return isRepresentative ? measure(from, to) : measure(before, after);
}

function measure(before: Float32Array, after: Float32Array): ChunkChange {
  let [largest, squaresBefore, squaresAfter] = [0, 0, 0];
  for (let i = 0; i < after.length; i++) {
    largest = Math.max(largest, Math.abs(after[i]! - before[i]!));
    squaresBefore += before[i]! ** 2;
    squaresAfter += after[i]! ** 2;
  }
  const rmsOf = (squares: number) => Math.sqrt(squares / after.length);
  return { largest, rmsBefore: rmsOf(squaresBefore), rmsAfter: rmsOf(squaresAfter) };
}
