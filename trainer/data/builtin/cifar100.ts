import type { DataSource } from '../data-source.ts';
import { imagePreparation } from '../images/normalization.ts';
import { type CifarLayout, cifarSource, IMAGE_BYTES } from './cifar.ts';
import { cifar100Archive } from './cifar-files.ts';

/** The class names in label order, from `fine_label_names.txt`. */
const CLASSES =
  'apple aquarium_fish baby bear beaver bed bee beetle bicycle bottle bowl boy bridge bus butterfly camel can ' +
  'castle caterpillar cattle chair chimpanzee clock cloud cockroach couch crab crocodile cup dinosaur dolphin ' +
  'elephant flatfish forest fox girl hamster house kangaroo keyboard lamp lawn_mower leopard lion lizard lobster ' +
  'man maple_tree motorcycle mountain mouse mushroom oak_tree orange orchid otter palm_tree pear pickup_truck ' +
  'pine_tree plain plate poppy porcupine possum rabbit raccoon ray road rocket rose sea seal shark shrew skunk ' +
  'skyscraper snail snake spider squirrel streetcar sunflower sweet_pepper table tank telephone television tiger ' +
  'tractor train trout tulip turtle wardrobe whale willow_tree wolf woman worm';

/** The size of a record, which holds a coarse label, a fine label (the target) and one image. */
const RECORD_BYTES = 2 + IMAGE_BYTES;

const form: CifarLayout = {
  name: 'cifar100',
  classes: 100,
  labels: 2,
  train: ['train'],
  test: ['test'],
  published: cifar100Archive.members,
  maxBytes: 50_000 * RECORD_BYTES,
  hint: 'set data.path (or --data) to the folder with train.bin and test.bin, or omit it to download CIFAR-100',
};

const source = cifarSource('CIFAR-100', form, cifar100Archive);

/** The data source for the binary version of CIFAR-100. */
export const cifar100: DataSource = {
  ...source,
  async open(fields, context) {
    const dataset = await source.open(fields, context);
    return { ...dataset, preparation: imagePreparation(dataset.sampleShape, CLASSES.split(' ')) };
  },
};
