import { configError } from '../../../src/support/errors.ts';
import type { Random } from '../../../src/support/random.ts';
import type { Dataset, Split } from '../dataset.ts';
import { joinRows } from './merge-rows.ts';
import { countsByPeer, type UnequalSplit } from './unequal-shards.ts';

/** The parts of a split that sharding depends on. */
export type Shardable = Pick<Split, 'count' | 'labels' | 'isText'>;

export interface ShardableData extends Pick<Dataset, 'outputShape'> {
  readonly train: Shardable;
}

export interface Sharding extends UnequalSplit {
  readonly peers: number;
  /** The index of the peer, from 0 to `peers - 1`. */
  readonly peer: number;
  /** The number of distinct labels per shard. Null means an IID split. */
  readonly labelsPerPeer: number | null;
  /** Must have the same seed on every peer. It is only forked, so earlier draws do not affect the result. */
  readonly random: Random;
}

/**
 * Returns the sample indices of one peer's shard. Every sample belongs to exactly one shard.
 *
 * With `labelsPerPeer`, each shard has at most that many distinct labels, provided that the peers together can cover
 * every label. Otherwise the samples are sorted by label and cut into pieces that are assigned at random (McMahan et
 * al., AISTATS 2017, section 3), and a piece may contain two labels.
 *
 * @throws CONFIG_INVALID if there are fewer samples than peers, or if labels are to be split in data without classes
 */
export function shardIndices({ count, labels, isText }: Shardable, sharding: Sharding): Uint32Array {
  const { peers, labelsPerPeer, dirichlet, sizes } = sharding;
  if (count < peers) {
    throw configError(
      'data.train',
      `${count} samples are too few for ${peers} peers`,
      'use at least one sample per peer',
    );
  }
  const random = sharding.random.fork('shards');
  if (dirichlet !== undefined) {
    return splitUnequally(groupByLabel(requireLabels(labels, 'data.dirichlet'), random), sharding, random);
  }
  if (sizes !== undefined) {
    const all = new Uint32Array(count).map((_, index) => index);
    return splitUnequally([isText ? all : random.shuffle(all)], sharding, random);
  }
  if (labelsPerPeer === null && isText) {
    const from = Math.floor((sharding.peer * count) / peers);
    const to = Math.floor(((sharding.peer + 1) * count) / peers);
    return Uint32Array.from({ length: to - from }, (_, index) => from + index);
  }
  if (labelsPerPeer === null) return splitEvenly(count, sharding, random);
  const groups = groupByLabel(requireLabels(labels, 'data.labelsPerPeer'), random);
  if (labelsPerPeer >= groups.length) return splitEvenly(count, sharding, random);
  const pieces = countPieces(groups, peers, labelsPerPeer);
  return pieces ? splitByLabel(groups, pieces, sharding, random) : splitSorted(groups, count, sharding, random);
}

/**
 * Returns the total variation distance between the label distributions of a shard and of the whole data set. It is 0 if
 * they are equal and approaches 1 if the shard has few of the labels. Data without labels gives 0.
 */
export function labelSkew(labels: Int32Array | null, shard: Uint32Array, classes: number): number {
  if (labels === null) return 0;
  const counts = new Float64Array(classes);
  for (let i = 0; i < shard.length; i++) counts[labels[shard[i]!]!]!++;
  return distance(counts, countsOf(labels, classes));
}

/** Returns how far the labels of a shard are from those of a reference, beyond what chance explains. */
export function excessSkew(labels: Int32Array, reference: Int32Array, classes: number): number {
  return distance(countsOf(labels, classes), countsOf(reference, classes)) - chanceSkew(labels.length, classes);
}

/** Returns about how far the labels of a random sample are from their distribution. */
function chanceSkew(samples: number, classes: number): number {
  return Math.sqrt(classes / (2 * Math.PI * samples));
}

/** Returns the number of samples of each class. */
export function countsOf(labels: Int32Array, classes: number): Float64Array {
  const counts = new Float64Array(classes);
  // An indexed loop avoids an iterator, which costs 20 ms before Node has optimized it.
  for (let i = 0; i < labels.length; i++) counts[labels[i]!]!++;
  return counts;
}

/** Returns the total variation distance between two label histograms. */
function distance(some: Float64Array, others: Float64Array): number {
  const total = (counts: Float64Array) => counts.reduce((sum, count) => sum + count, 0);
  const inSome = total(some);
  const inOthers = total(others);
  return some.reduce((sum, count, label) => sum + Math.abs(count / inSome - others[label]! / inOthers), 0) / 2;
}

/** The training samples of one peer. */
export interface Shard {
  readonly indices: Uint32Array;
  /** How much the shard's label distribution differs from that of the whole data set. See `labelSkew`. */
  readonly skew: number;
}

/**
 * Returns the peer's shard of a shared data set, or all samples if the data is private (`'own'`). Throws
 * CONFIG_INVALID.
 */
export function shardOf({ train, outputShape }: ShardableData, sharding: Sharding | 'own'): Shard {
  const classes = outputShape.at(-1)!;
  if (sharding !== 'own') {
    const indices = shardIndices(train, sharding);
    return { indices, skew: labelSkew(train.labels, indices, classes) };
  }
  const indices = Uint32Array.from({ length: train.count }, (_, index) => index);
  // The other peers' labels are unknown, so assume that all classes are equally frequent overall.
  const even = new Float64Array(classes).fill(1);
  return { indices, skew: train.labels === null ? 0 : distance(countsOf(train.labels, classes), even) };
}

function requireLabels(labels: Int32Array | null, field: string): Int32Array {
  if (labels !== null) return labels;
  throw configError(
    field,
    'this option needs classification data, with one class per sample',
    'remove it to split the samples evenly among the peers',
  );
}

function splitUnequally(groups: readonly Uint32Array[], sharding: Sharding, random: Random): Uint32Array {
  const { peers, peer } = sharding;
  const counts = countsByPeer(
    groups.map(({ length }) => length),
    peers,
    sharding,
    random,
  );
  return joinRows(
    groups.map((group, at) => {
      const from = counts[at]!.slice(0, peer).reduce((sum, count) => sum + count, 0);
      return group.subarray(from, from + counts[at]![peer]!);
    }),
  );
}

function splitEvenly(samples: number, { peers, peer }: Sharding, random: Random): Uint32Array {
  const all = new Uint32Array(samples).map((_, index) => index);
  return slice(random.shuffle(all), peer, peers).slice();
}

/** Groups the sample indices by label, and shuffles both the groups and their contents. */
function groupByLabel(labels: Int32Array, random: Random): Uint32Array[] {
  const counts = new Uint32Array(labels.reduce((highest, label) => Math.max(highest, label), 0) + 1);
  for (const label of labels) counts[label]!++;
  const groups = Array.from(counts, (count) => new Uint32Array(count));
  counts.fill(0);
  labels.forEach((label, index) => {
    groups[label]![counts[label]!++] = index;
  });
  const present = groups.filter((group) => group.length > 0);
  for (const group of present) random.shuffle(group);
  return random.shuffle(present);
}

/**
 * Returns how many pieces to cut each label's samples into. There are `peers * labelsPerPeer` pieces in total, as equal
 * in size as possible (D'Hondt's method). Returns undefined if there are more labels than pieces, or if a piece would
 * be empty.
 */
function countPieces(groups: readonly Uint32Array[], peers: number, labelsPerPeer: number): Uint32Array | undefined {
  const total = peers * labelsPerPeer;
  if (total < groups.length) return undefined;
  const pieces = new Uint32Array(groups.length).fill(1);
  for (let given = groups.length; given < total; given++) {
    let largest = -1;
    let size = 0;
    groups.forEach((group, at) => {
      const next = group.length / (pieces[at]! + 1);
      // A label has at most one piece per peer, because two pieces on one peer would count as a single label.
      if (pieces[at]! < peers && next >= 1 && next > size) {
        largest = at;
        size = next;
      }
    });
    if (largest === -1) return undefined;
    pieces[largest]!++;
  }
  return pieces;
}

/**
 * Assigns each label's pieces to different peers, preferring those with the most free slots (Gale and Ryser). Ties are
 * broken at random.
 */
function splitByLabel(
  groups: readonly Uint32Array[],
  pieces: Uint32Array,
  { peers, peer, labelsPerPeer }: Sharding,
  random: Random,
): Uint32Array {
  const room = new Uint32Array(peers).fill(labelsPerPeer!);
  const order = Array.from({ length: peers }, (_, index) => index);
  const mine: Uint32Array[] = [];
  groups.forEach((group, at) => {
    random.shuffle(order).sort((a, b) => room[b]! - room[a]!);
    for (let piece = 0; piece < pieces[at]!; piece++) {
      const taker = order[piece]!;
      room[taker]!--;
      if (taker === peer) mine.push(slice(group, piece, pieces[at]!));
    }
  });
  return joinRows(mine);
}

/** Sorts the samples by label, cuts them into equal pieces, and assigns the pieces to peers at random. */
function splitSorted(
  groups: readonly Uint32Array[],
  samples: number,
  { peers, peer, labelsPerPeer }: Sharding,
  random: Random,
): Uint32Array {
  const sorted = joinRows(groups);
  // Limit the number of pieces so that no piece is empty.
  const piecesPerPeer = Math.min(labelsPerPeer!, Math.floor(samples / peers));
  const order = random.shuffle(Array.from({ length: piecesPerPeer * peers }, (_, piece) => piece));
  const mine = slice(order, peer, peers);
  return joinRows(mine.map((piece) => slice(sorted, piece, order.length)));
}

/** Cuts `items` into `parts` slices whose lengths differ by at most one, and returns slice number `part`. */
function slice<T extends Uint32Array | number[]>(items: T, part: number, parts: number): T {
  const edge = (at: number) => Math.floor((items.length * at) / parts);
  const from = edge(part);
  const to = edge(part + 1);
  return (items instanceof Uint32Array ? items.subarray(from, to) : items.slice(from, to)) as T;
}
