import { type Dataset, readTargets, type Split } from './dataset.ts';

/** Joins the private data of several sites. They share their preprocessing, and their test set if the run has one. */
export function pooled(sites: readonly Dataset[], hasSharedTest: boolean): Dataset {
  const [first] = sites as [Dataset];
  if (sites.length === 1) return first;
  return {
    ...first,
    warnings: [...new Set(sites.flatMap(({ warnings = [] }) => warnings))],
    train: concatenated(sites.map(({ train }) => train)),
    test: hasSharedTest ? first.test : concatenated(sites.map(({ test }) => test)),
  };
}

function concatenated(splits: readonly Split[]): Split {
  const starts = [0];
  for (const { count } of splits) starts.push(starts.at(-1)! + count);
  const count = starts.pop()!;
  const locate = (index: number) => {
    const site = starts.findLastIndex((start) => start <= index);
    return { split: splits[site]!, at: index - starts[site]! };
  };
  const labels = splits[0]!.labels && new Int32Array(count);
  for (const [site, split] of splits.entries()) labels?.set(split.labels!, starts[site]);
  const read: Split['read'] = (index, into, offset, draw) => {
    const { split, at } = locate(index);
    split.read(at, into, offset, draw);
  };
  if (labels !== null) return { count, labels, read };
  return {
    count,
    labels,
    read,
    readTargets(index, into, offset, draw) {
      const { split, at } = locate(index);
      readTargets(split, at, into, offset, draw);
    },
  };
}
