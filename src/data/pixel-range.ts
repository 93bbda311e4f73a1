import { MurmurError } from '../support/errors.ts';

/** What white is in a byte. */
const WHITE = 255;
/**
 * A data set whose brightest pixel is darker was not saved for bytes. With MNIST up to 63, 1,500 steps of LeNet-300-100 come to
 * 90.7 instead of 94.0 %, up to 15 to 85.4 %, up to 1 to 11.4 %.
 */
const DARKEST_WHITE = 64;

/** Those of a whole split. */
export interface Pictures {
  /** The name that errors carry. */
  readonly file: string;
  readonly pixels: Iterable<Uint8Array>;
}

/**
 * What stands for white in a data set's pictures: 255, or 1 where they were saved as 0 and 1.
 *
 * @throws DATA_CORRUPT where the brightest pixel is one that no pictures in bytes end at, or another in training than in testing
 */
export function whiteLevel(train: Pictures, test: Pictures): number {
  const white = whiteOf(train);
  if (whiteOf(test) === white) return white;
  const problem = `are saved on another scale than those of ${train.file}`;
  throw corrupt(test.file, problem, 'take all files from one data set');
}

function whiteOf({ file, pixels }: Pictures): number {
  let brightest = 0;
  for (const some of pixels) {
    for (let at = 0; at < some.length; at++) {
      // Nearly always in the first picture.
      if (some[at]! >= DARKEST_WHITE) return WHITE;
      if (some[at]! > brightest) brightest = some[at]!;
    }
  }
  if (brightest === 1) return 1;
  if (brightest === 0) throw corrupt(file, 'are all 0', 'write the pictures anew');
  const hint = `write each as a byte from 0 to ${WHITE}: multiply by ${WHITE} / ${brightest} and round`;
  throw corrupt(file, `go from 0 to ${brightest}, where ${WHITE} is white`, hint);
}

function corrupt(file: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'DATA_CORRUPT', file, field: 'pixels', problem, hint });
}

/** Writes `count` bytes of `bytes` from `from` on into `into` from `offset` on, scaled from 0..`white` to [0, 1]. */
export function scaleBytes(
  bytes: Uint8Array,
  from: number,
  count: number,
  into: Float32Array,
  offset: number,
  white = 255,
): void {
  for (let at = 0; at < count; at++) into[offset + at] = bytes[from + at]! / white;
}
