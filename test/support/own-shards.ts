import { join } from 'node:path';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import type { Dataset, Split } from '../../trainer/data/dataset.ts';
import { writeDigits } from './digits-folder.ts';

export const PEERS = 4;
const LABELS_PER_PEER = 2;

/** The samples of some labels. */
function only(split: Split, isWanted: (label: number) => boolean): Split {
  const chosen = [...split.labels!.keys()].filter((index) => isWanted(split.labels![index]!));
  return {
    count: chosen.length,
    labels: Int32Array.from(chosen, (index) => split.labels![index]!),
    read: (index, into, offset) => split.read(chosen[index]!, into, offset),
  };
}

/**
 * Writes generated digits with two labels for each peer into `private/<peer>`, and those of all peers into `shared`, as the files
 * that MNIST comes as.
 */
export async function writeOwnShards(folder: string, seed: number): Promise<void> {
  const { train, test, ...rest } = digitsDataset({ seed, train: 10_000, test: 2_000 });
  const write = (name: string, isWanted: (label: number) => boolean) => {
    const some: Dataset = { ...rest, train: only(train, isWanted), test: only(test, isWanted) };
    return writeDigits(join(folder, name), some);
  };
  for (let peer = 0; peer < PEERS; peer++) {
    await write(`private/${peer}`, (label) => Math.floor(label / LABELS_PER_PEER) === peer);
  }
  await write('shared', (label) => label < PEERS * LABELS_PER_PEER);
}

/** Peers as close together as unlike shards ask for, on the data in a folder. */
export const ownShards = {
  peers: PEERS,
  'data.kind': 'mnist',
  'data.train': null,
  'data.test': null,
  'data.shards': 'own',
  'data.path': 'private',
  'data.testPath': 'shared',
  'exchange.partitions': 1,
  'exchange.staleness': 2,
  'limits.samples': 240_000,
  'limits.seconds': 400,
} as const;

/** As flags of `murmur run`. */
export function setFlags(settings: Readonly<Record<string, string | number | null>>): string[] {
  return Object.entries(settings).flatMap(([field, value]) => ['--set', `${field}=${value}`]);
}
