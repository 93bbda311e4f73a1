import { type DataSource, privateDataOptions } from '../data-source.ts';
import { type CifarLayout, IMAGE_BYTES, readCifar } from './cifar.ts';
import { cifar10Archive, cifarMirrors } from './cifar-files.ts';
import { downloadArchive } from './download-archive.ts';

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
export const cifar10: DataSource = {
  model: 'resnet-20',
  name: form.name,
  task: 'classification',
  files: {
    description: 'the .bin files of CIFAR-10',
    partOf(name) {
      const [, part] = /^(data_batch_[1-5]|test_batch)\.bin$/i.exec(name) ?? [];
      return part === undefined ? null : { set: '', part: part.toLowerCase(), rank: 0 };
    },
    needed: { data_batch_1: 'data_batch_1.bin', test_batch: 'test_batch.bin' },
    hint: form.hint,
  },
  options: ['augment', ...privateDataOptions],
  shapes: () => ({ sampleShape: [32, 32, 3], outputShape: [10] }),
  fetch: (folder, components, options) =>
    downloadArchive(components, cifar10Archive, folder, { mirrors: cifarMirrors, ...options }),
  open: async (counts, { disk, findFiles }) => readCifar(disk, form, await findFiles(), counts),
};
