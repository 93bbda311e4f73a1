import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { seededRandom } from '../../src/support/random.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { IMAGE_BYTES } from '../../trainer/data/builtin/cifar.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { dataSources } from '../../trainer/data/data-sources.ts';
import { type Dataset, readTargets, type Split, sampleSize } from '../../trainer/data/dataset.ts';
import { loadDataset } from '../../trainer/data/load.ts';
import { resolveScenario } from '../../trainer/resolver/define-scenario.ts';
import { manifestOf } from '../../trainer/resolver/manifest.ts';
import { taskOf } from '../../trainer/tasks/tasks.ts';
import { writeDigits } from '../support/digits-folder.ts';
import { failureOf } from '../support/failures.ts';
import { writeImages } from '../support/image-folder.ts';
import { stripes } from '../support/stripes.ts';
import { npyBytes } from '../trainer/data/arrays/npy-bytes.ts';

const TRAIN = 40;
const TEST = 20;

const digits = digitsDataset({ seed: 1, train: TRAIN, test: TEST });

/** Functions that write at least TRAIN and TEST samples to a folder, keyed by the data source that reads them. */
const writers: Readonly<Record<string, (folder: string) => Promise<void>>> = {
  mnist: (folder) => writeDigits(folder, digits),
  idx: (folder) => writeDigits(folder, digits),
  images: (folder) => writeImages(folder, digits),
  async cifar10(folder) {
    const names = [1, 2, 3, 4, 5].map((number) => `data_batch_${number}`);
    for (const name of names) await writeFile(join(folder, `${name}.bin`), cifarRecords(TRAIN / 5, 1));
    await writeFile(join(folder, 'test_batch.bin'), cifarRecords(TEST, 1));
  },
  async cifar100(folder) {
    await writeFile(join(folder, 'train.bin'), cifarRecords(TRAIN, 2));
    await writeFile(join(folder, 'test.bin'), cifarRecords(TEST, 2));
  },
  text: (folder) => writeFile(join(folder, 'a.txt'), 'To be, or not to be.\n'.repeat(400)),
  async table(folder) {
    for (const [name, count] of Object.entries({ train: TRAIN, test: TEST })) {
      const rows = Array.from(
        { length: count },
        (_, at) => `${(at * 7) % 30},${at % 4 === 0 ? 'red' : 'green'},${at % 3}\n`,
      );
      await writeFile(join(folder, `${name}.csv`), `size,color,label\n${rows.join('')}`);
    }
  },
  async arrays(folder) {
    for (const [name, count] of Object.entries({ train: TRAIN, test: TEST })) {
      const pixels = Uint8Array.from({ length: count * 20 }, (_, at) => (at * 37) % 256);
      await writeFile(join(folder, `x_${name}.npy`), npyBytes('|u1', [count, 4, 5], pixels));
      await writeFile(
        join(folder, `y_${name}.npy`),
        npyBytes('|u1', [count], pixels.map((_, at) => at % 3).subarray(0, count)),
      );
    }
  },
};

/** Returns `count` records of color noise, each with `labels` label bytes. */
function cifarRecords(count: number, labels: number): Uint8Array {
  const random = seededRandom(1);
  const record = labels + IMAGE_BYTES;
  const bytes = Uint8Array.from({ length: count * record }, () => random.below(256));
  for (let sample = 0; sample < count; sample++) bytes.fill(sample % 10, sample * record, sample * record + labels);
  return bytes;
}

afterAll(() => dataSources.delete(stripes.name));

describe.each([...dataSources.values(), stripes])('the data source $name', (source) => {
  let folder: string;
  beforeAll(async () => {
    dataSources.set(source.name, source);
    folder = await mkdtemp(join(tmpdir(), 'murmur-source-'));
    if (source.files !== null) await writers[source.name]!(folder);
  });
  afterAll(() => rm(folder, { recursive: true }));

  const open = (counts: { train: number | null; test: number | null }, seed = 1): Promise<Dataset> => {
    const path = source.files === null ? null : folder;
    return loadDataset({ kind: source.name, path, ...counts }, seed, { disk: nodeDisk, cacheFolder: folder });
  };

  const targetsOf = ({ targetSize }: Dataset, split: Split, count: number) => {
    const targets = new Float32Array(count * targetSize);
    for (let index = 0; index < count; index++) readTargets(split, index, targets, index * targetSize);
    return targets;
  };

  test('has the requested number of samples, each with valid targets', async () => {
    const dataset = await open({ train: 30, test: 10 });
    expect(dataset.name).toBe(source.name);
    const outputs = dataset.outputShape.reduce((product, side) => product * side, 1);
    for (const [split, count] of [[dataset.train, 30] as const, [dataset.test, 10] as const]) {
      expect([split.count, split.labels?.length ?? count]).toEqual([count, count]);
      expect(taskOf({ name: dataset.task }).checkTargets(targetsOf(dataset, split, count), count * outputs)).toBeNull();
    }
  });

  test('has a default number of samples', async () => {
    const { train, test } = await open({ train: null, test: null });
    expect(Math.min(train.count, test.count)).toBeGreaterThan(0);
  });

  test('writes one sample at the given offset and nothing else', async () => {
    const dataset = await open({ train: 20, test: 5 });
    const size = sampleSize(dataset);
    for (const split of [dataset.train, dataset.test]) {
      const into = new Float32Array(size + 2).fill(-1000);
      split.read(split.count - 1, into, 1);
      expect([into[0], into[size + 1]]).toEqual([-1000, -1000]);
      for (const value of into.subarray(1, size + 1)) expect(Math.abs(value)).toBeLessThan(100);
    }
  });

  test('returns the same bits for a sample on every load and in any read order', async () => {
    const one = await open({ train: 30, test: 10 });
    const other = await open({ train: 30, test: 5 });
    const read = (dataset: Dataset, order: readonly number[]) => {
      const into = new Float32Array(20 * sampleSize(dataset));
      for (const index of order) dataset.train.read(index, into, index * sampleSize(dataset));
      return into;
    };
    const order = Array.from({ length: 20 }, (_, index) => index);
    expect(read(one, order)).toEqual(read(other, order.toReversed()));
    expect(targetsOf(one, one.train, 20)).toEqual(targetsOf(other, other.train, 20));
  });
});

test('an unknown kind is rejected with the field name and the known kinds', async () => {
  const kind = 'photos';
  const scenario = { name: 'a', model: 'mlp-100', data: { kind }, target: { value: 0.9 }, limits: { samples: 1000 } };
  const surroundings = { disk: nodeDisk, cacheFolder: '' };
  const ways = [
    () => manifestOf(resolveScenario(scenario), process.cwd()),
    () => loadDataset({ kind, path: null, train: null, test: null }, 1, surroundings),
  ];
  for (const way of ways) {
    const { failure } = await failureOf(way, 'CONFIG_INVALID');
    const problem = expect.stringMatching(/^expected one of "digits", "mnist", "cifar10".*, got "photos"$/);
    expect(failure).toMatchObject({ field: 'data.kind', problem });
  }
});
