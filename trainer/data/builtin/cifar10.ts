import { type CifarLayout, cifarSource, IMAGE_BYTES } from './cifar.ts';
import { cifar10Archive } from './cifar-files.ts';

/** The size of a record, which holds one label byte and one image. */
export const RECORD_BYTES = 1 + IMAGE_BYTES;
/** The maximum size of one file. Each published file has 10,000 records. */
export const MAX_BATCH_BYTES = 10_000 * RECORD_BYTES;

/** With `data.train`, only the training files that hold as many samples are required. */
const form: CifarLayout = {
  name: 'cifar10',
  classes: 10,
  labels: 1,
  train: [1, 2, 3, 4, 5].map((number) => `data_batch_${number}`),
  test: ['test_batch'],
  published: cifar10Archive.members,
  maxBytes: MAX_BATCH_BYTES,
  hint: 'set data.path (or --data) to the folder with the six .bin files, or omit it to download CIFAR-10',
};

/** The data source for the binary version of CIFAR-10. */
export const cifar10 = cifarSource('CIFAR-10', form, cifar10Archive);
