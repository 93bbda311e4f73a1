import { seededRandom } from '../../src/support/random.ts';
import type { DataSource } from '../../trainer/data/data-source.ts';
import { classificationFields, type Split } from '../../trainer/data/dataset.ts';

const SIDE = 8;
const CLASSES = 4;

/** A toy: noise with one bright row, and the class says in which quarter of the image it is. */
export const stripes: DataSource = {
  name: 'stripes',
  model: 'mlp-64',
  files: null,
  open: async ({ train, test }, { seed }) => ({
    name: 'stripes',
    sampleShape: [SIDE, SIDE],
    ...classificationFields(CLASSES),
    digest: null,
    train: splitOf(train ?? 400, `${seed} train`),
    test: splitOf(test ?? 100, `${seed} test`),
  }),
};

function splitOf(count: number, seed: string): Split {
  return {
    count,
    labels: Int32Array.from({ length: count }, (_, index) => index % CLASSES),
    read(index, into, offset) {
      const random = seededRandom(`${seed} ${index}`);
      const row = (SIDE / CLASSES) * (index % CLASSES) + random.below(SIDE / CLASSES);
      for (let at = 0; at < SIDE * SIDE; at++) {
        into[offset + at] = (Math.floor(at / SIDE) === row ? 0.5 : 0) + random.uniform() / 2;
      }
    },
  };
}
