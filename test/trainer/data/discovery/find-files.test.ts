import { mkdir, mkdtemp, rm, symlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { type Disk, nodeDisk } from '../../../../src/system/disk.ts';
import { RECORD_BYTES } from '../../../../trainer/data/builtin/cifar10.ts';
import { failureOf } from '../../../support/failures.ts';
import { openData } from '../../../support/open-data.ts';
import { idxBytes } from '../idx-bytes.ts';

const all = { train: null, test: null };
let folder: string;
beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'murmur-find-'));
});
afterEach(() => rm(folder, { recursive: true }));

async function write(files: Record<string, Uint8Array | string>): Promise<void> {
  for (const [name, content] of Object.entries(files)) {
    const path = join(folder, name);
    await mkdir(dirname(path), { recursive: true });
    await writeFile(path, name.endsWith('.gz') ? gzipSync(content) : content);
  }
}

/** Returns a data set of two training images and one test image, whose first label is `label`. */
function idxSet(label: number): Record<'images' | 'labels', Record<'train' | 'test', Uint8Array>> {
  const images = (count: number) => idxBytes([count, 1, 2], new Uint8Array(2 * count).fill(255));
  return {
    images: { train: images(2), test: images(1) },
    labels: { train: idxBytes([2], Uint8Array.of(label, 8)), test: idxBytes([1], Uint8Array.of(9)) },
  };
}

/** Writes such a set with names that `spell` gives. */
async function writeIdx(
  spell: (split: 'train' | 'test', content: 'images' | 'labels', rank: number) => string,
  label = 7,
): Promise<void> {
  const set = idxSet(label);
  for (const content of ['images', 'labels'] as const) {
    for (const split of ['train', 'test'] as const) {
      await write({ [spell(split, content, content === 'images' ? 3 : 1)]: set[content][split] });
    }
  }
}

const t10k = (split: string) => (split === 'test' ? 't10k' : split);
const published = (split: string, content: string, rank: number) => `${t10k(split)}-${content}-idx${rank}-ubyte`;
const labelsAt = async (place: string) => {
  const { train, test } = await openData('mnist', join(folder, place), all);
  return [...train.labels!, ...test.labels!];
};

describe('IDX files are found', () => {
  it.each<[string, Parameters<typeof writeIdx>[0]]>([
    ['in a subfolder, as torchvision leaves them', (...part) => `MNIST/raw/${published(...part)}.gz`],
    ['in upper case', (...part) => published(...part).toUpperCase()],
    ["with EMNIST's names", (split, content, rank) => `gzip/emnist-digits-${split}-${content}-idx${rank}-ubyte.gz`],
    [
      'in a folder each, as Kaggle unpacks them',
      (split, content, rank) => {
        const name = `${t10k(split)}-${content}.idx${rank}-ubyte`;
        return `archive/${name}/${name}`;
      },
    ],
    ['with a folder for each split', (split, ...part) => `${split}/${published(split, ...part)}`],
  ])('%s', async (_, spell) => {
    await writeIdx(spell);
    expect(await labelsAt('')).toEqual([7, 8, 9]);
    expect(await labelsAt(spell('test', 'images', 3))).toEqual([7, 8, 9]);
  });

  it('only once if an archive has them both at the top level and in subfolders', async () => {
    await writeIdx((...part) => `archive/${published(...part)}/${published(...part)}`);
    await writeIdx((...part) => `archive/${published(...part).replace('-idx', '.idx')}`);
    expect(await labelsAt('')).toEqual([7, 8, 9]);
  });

  it('in the folder itself before those below it, and before others with longer names', async () => {
    await writeIdx(published);
    await writeIdx((...part) => `other/${published(...part)}`, 1);
    await writeIdx((split, content, rank) => `emnist-digits-${split}-${content}-idx${rank}-ubyte`, 2);
    expect(await labelsAt('')).toEqual([7, 8, 9]);
  });

  it('through links to files, but not through links to folders, which may form a cycle', async () => {
    await writeIdx((...part) => `.blobs/${published(...part)}`);
    await mkdir(join(folder, 'data'));
    for (const part of [['train', 'images', 3] as const, ['train', 'labels', 1] as const]) {
      for (const split of ['train', 'test']) {
        const name = published(split, part[1], part[2]);
        await symlink(join('..', '.blobs', name), join(folder, 'data', name));
      }
    }
    await symlink('..', join(folder, 'data', 'circle'));
    await symlink('data', join(folder, 'link'));
    expect(await labelsAt('')).toEqual([7, 8, 9]);
    expect(await labelsAt('link')).toEqual([7, 8, 9]);
  });
});

describe('with several data sets', () => {
  it('lists them, and uses the one whose file is named', async () => {
    const emnist = (set: string) => (split: string, content: string, rank: number) =>
      `emnist-${set}-${split}-${content}-idx${rank}-ubyte.gz`;
    for (const [label, set] of ['balanced', 'digits', 'mnist'].entries()) await writeIdx(emnist(set), label);
    const { failure } = await failureOf(labelsAt(''), 'CONFIG_INVALID');
    const names = ['balanced', 'digits', 'mnist'].map((set) => join(folder, `emnist-${set}`)).join(', ');
    expect(failure).toMatchObject({ field: 'data.path', problem: `${folder} holds 3 data sets: ${names}` });
    expect(await labelsAt('emnist-digits-test-labels-idx1-ubyte.gz')).toEqual([1, 8, 9]);
  });

  it('keeps data sets in separate folders apart', async () => {
    for (const [label, set] of ['fashion', 'mnist'].entries()) {
      await writeIdx((...part) => `${set}/${published(...part)}/${published(...part)}`, label);
    }
    const { failure } = await failureOf(labelsAt(''), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ problem: expect.stringContaining(`${join(folder, 'fashion')}, `) });
    expect(await labelsAt('mnist')).toEqual([1, 8, 9]);
  });
});

describe('unsupported data is reported with a hint', () => {
  it.each([
    ['png/train/0/00001.png', 'images in one folder per class', 'data.kind=images'],
    ['00001.png', 'image files', 'one folder per class'],
    ['train-images-idx3-ubyte.xz', 'compressed archives', 'unpack them'],
    ['cifar-10-batches-py/data_batch_1', "CIFAR-10's Python version", 'cifar-10-binary.tar.gz'],
    ['cifar-100-python/meta', "CIFAR-100's Python version", 'cifar-100-binary.tar.gz'],
    ['cifar-100-binary/train.bin', 'the .bin files of CIFAR-100', 'data.kind=cifar100'],
    ['data_batch_1.bin', 'the .bin files of CIFAR-10', 'data.kind=cifar10'],
  ])('%s', async (name, found, hint) => {
    await write({ [name]: 'content' });
    const { failure } = await failureOf(labelsAt(''), 'DATA_MISSING');
    expect(failure).toMatchObject({ path: folder, hint: expect.stringMatching(`^found .*${found}.*${hint}`) });
  });

  it('a missing file of a data set, with its path', async () => {
    await writeIdx((split, content, rank) => `gzip/emnist-digits-${split}-${content}-idx${rank}-ubyte`);
    await rm(join(folder, 'gzip/emnist-digits-train-labels-idx1-ubyte'));
    const { failure } = await failureOf(labelsAt(''), 'DATA_MISSING');
    expect(failure).toMatchObject({ path: join(folder, 'gzip/emnist-digits-train-labels-idx1-ubyte') });
  });
});

describe('the search stops', () => {
  it('four folders down', async () => {
    await writeIdx((...part) => `1/2/3/4/5/${published(...part)}`);
    await failureOf(labelsAt(''), 'DATA_MISSING');
    expect(await labelsAt('1')).toEqual([7, 8, 9]);
  });

  it('after ten thousand files, and does not assume that it has found every data set', async () => {
    await writeIdx((...part) => `a/${published(...part)}`);
    const disk = {
      ...nodeDisk,
      list: async (path: string, most: number) => {
        if (path !== join(folder, 'b')) return nodeDisk.list(path, most);
        return Array.from({ length: most }, (_, at) => ({ name: `${at}.png`, kind: 'file' as const }));
      },
    };
    await mkdir(join(folder, 'b'));
    const { failure } = await failureOf(openData('mnist', folder, all, disk), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ hint: expect.stringContaining(join(folder, 'a')) });
    expect((await openData('mnist', join(folder, 'a'), all, disk)).train.count).toBe(2);
  });
});

it.each(['rows.csv', 'train.csv'])('%s is read although the folder above its own cannot be listed', async (name) => {
  const rows = Array.from({ length: 50 }, (_, row) => `${Math.sin(row)},${row % 2 ? 'yes' : 'no'}`);
  await write({ [`me/${name}`]: ['x,label', ...rows].join('\n') });
  const disk: Disk = {
    ...nodeDisk,
    list: (path, most) => (path === folder ? Promise.reject(new Error('EACCES')) : nodeDisk.list(path, most)),
  };
  const { train, test } = await openData('table', join(folder, 'me', name), all, disk);
  expect(train.count + test.count).toBe(rows.length);
});

describe('CIFAR-10', () => {
  const record = new Uint8Array(RECORD_BYTES).fill(255).fill(3, 0, 1);
  it.each([
    ['in the folder that its archive makes', (name: string) => `cifar-10-batches-bin/${name}`],
    ['in upper case', (name: string) => name.toUpperCase()],
  ])('is found %s', async (_, spell) => {
    await write({ [spell('data_batch_1.bin')]: record, [spell('test_batch.bin')]: record });
    const { train } = await openData('cifar10', folder, { train: 1, test: null });
    expect([...train.labels!]).toEqual([3]);
  });

  it('is not mistaken for its Python version, nor MNIST for it', async () => {
    await write({ data_batch_1: 'pickle', test_batch: 'pickle', 'batches.meta': 'pickle' });
    const python = await failureOf(openData('cifar10', folder, all), 'DATA_MISSING');
    expect(python.failure).toMatchObject({ hint: expect.stringContaining('binary version') });
    await writeIdx(published);
    const mnist = await failureOf(openData('cifar10', folder, all), 'DATA_MISSING');
    expect(mnist.failure).toMatchObject({ hint: expect.stringContaining('data.kind=mnist') });
  });
});
