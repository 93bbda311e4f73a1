import { configError } from '../../../src/support/errors.ts';
import { type Random, seededRandom } from '../../../src/support/random.ts';
import type { DataSource } from '../data-source.ts';
import { classificationFields, type Dataset, type Split } from '../dataset.ts';
import { scaleBytes } from '../images/pixel-range.ts';
import { DIGIT_SIDE, DigitPen } from './digits-pen.ts';

/** The default number of training samples. A model with 100 hidden units does clearly worse on a quarter of them. */
export const DIGITS_TRAIN = 16_000;
/** The default number of test samples. It gives a standard error of 0.3 points at 96% accuracy. */
export const DIGITS_TEST = 4_000;
/** The maximum number of samples in one split, which take 784 MB once all are generated. */
export const MAX_DIGITS = 1_000_000;

const CLASSES = 10;
const SAMPLE_BYTES = DIGIT_SIDE * DIGIT_SIDE;

export const digits: DataSource = {
  name: 'digits',
  model: 'mlp-100',
  task: 'classification',
  files: null,
  shapes: () => ({ sampleShape: [DIGIT_SIDE, DIGIT_SIDE], outputShape: [CLASSES] }),
  open: async ({ train, test }, { seed }) =>
    digitsDataset({ seed, train: train ?? DIGITS_TRAIN, test: test ?? DIGITS_TEST }),
};

/**
 * Returns a data set of synthetic 28 x 28 grayscale digits, which needs no download. Sample `i` depends only on the
 * seed, the split and `i`. It is generated when first read, so a peer generates only its own shard.
 *
 * @throws CONFIG_INVALID if a count is not between 1 and `MAX_DIGITS`
 */
export function digitsDataset(options: { seed: number; train: number; test: number }): Dataset {
  const random = seededRandom(options.seed).fork('digits');
  return {
    name: digits.name,
    sampleShape: [DIGIT_SIDE, DIGIT_SIDE],
    ...classificationFields(CLASSES),
    digest: null,
    train: digitSplit('train', options.train, random),
    test: digitSplit('test', options.test, random),
  };
}

function digitSplit(name: 'train' | 'test', count: number, parent: Random): Split {
  if (!Number.isInteger(count) || count < 1 || count > MAX_DIGITS) {
    throw configError(`data.${name}`, `cannot generate ${count} samples`, `use an integer from 1 to ${MAX_DIGITS}`);
  }
  const random = parent.fork(name);
  const labels = balancedLabels(count, random.fork('labels'));
  const pen = new DigitPen();
  const pixels = new Uint8Array(count * SAMPLE_BYTES);
  const drawn = new Uint8Array(count);

  const read: Split['read'] = (index, into, offset) => {
    const from = index * SAMPLE_BYTES;
    if (drawn[index] === 0) {
      pen.write(labels[index]!, random.fork(index), pixels.subarray(from, from + SAMPLE_BYTES));
      drawn[index] = 1;
    }
    scaleBytes(pixels, from, SAMPLE_BYTES, into, offset);
  };
  return { count, labels, read };
}

/** Returns labels in shuffled blocks of the ten digits, so that any number of samples is balanced. */
function balancedLabels(count: number, random: Random): Int32Array {
  const labels = new Int32Array(count);
  const classes = Int32Array.from({ length: CLASSES }, (_, digit) => digit);
  for (let start = 0; start < count; start += CLASSES) {
    random.shuffle(classes);
    labels.set(classes.subarray(0, Math.min(CLASSES, count - start)), start);
  }
  return labels;
}
