import { join } from 'node:path';
import type { Folder, FoundFile } from './folder-tree.ts';

/** What a file's name tells. */
export interface NamedPart {
  /** What the names of all files of the set begin with; empty where they are those of MNIST or CIFAR-10 themselves. */
  readonly set: string;
  readonly part: string;
  /** Of two spellings of one part in a folder the lower one is read. */
  readonly rank: number;
  /** Whether files like this often accompany other data, so that it is the data set only if nothing else is. */
  readonly isIncidental?: boolean;
}

/** A file, or the numbered shards that stand for one. */
export interface SetFile extends FoundFile {
  readonly shards?: readonly string[];
}

/** Files that belong together. */
export interface FileSet {
  readonly folder: string;
  readonly set: string;
  /** Paths by part. */
  readonly files: ReadonlyMap<string, string>;
  /** Every path of each part, in order. `files` has the first. */
  readonly shards?: ReadonlyMap<string, readonly string[]>;
  /** Choices among the files that the user may want to check. */
  readonly notes?: readonly string[];
}

export interface FileSets {
  /** Those with all parts that are needed. */
  readonly whole: readonly FileSet[];
  /** The one with the most parts, where none has all that are needed. */
  readonly broken: FileSet | null;
}

interface Candidate extends SetFile, NamedPart {}

/**
 * Brings together the files of each data set, however they lie: side by side, or in folders of their own below one folder.
 * Files further down that repeat a set which a folder has itself are that set once more.
 *
 * @param partOf null for a file of something else
 */
export function fileSets(
  files: readonly SetFile[],
  partOf: (name: string) => NamedPart | null,
  needed: readonly string[],
): FileSets {
  const candidates = files.flatMap((file): Candidate[] => {
    const named = partOf(file.name);
    return named === null ? [] : [{ ...file, ...named }];
  });
  const whole: FileSet[] = [];
  let broken: FileSet | null = null;
  const used = new Set<Candidate>();
  for (const [folder, below] of deepestFirst(candidates)) {
    const unused = below.filter((candidate) => !used.has(candidate));
    for (const [set, parts] of groupBy(unused, (candidate) => candidate.set)) {
      const own = parts.filter((candidate) => candidate.folder === folder);
      const found = [own, parts].map((parts): FileSet => ({ folder: folder.path, set, ...joined(parts) }));
      const complete = found.find(({ files }) => needed.every((part) => files.has(part)));
      if (complete !== undefined) {
        whole.push(complete);
        for (const candidate of parts) used.add(candidate);
      }
      for (const some of found) if (some.files.size > (broken?.files.size ?? 0)) broken = some;
    }
  }
  return { whole, broken: whole.length === 0 ? broken : null };
}

/** The path of each part. Those that two folders have are left out: nothing tells which is meant. */
function joined(candidates: readonly Candidate[]): Pick<FileSet, 'files' | 'shards'> {
  const shards = new Map<string, readonly string[]>();
  for (const [part, spellings] of groupBy(candidates, (candidate) => candidate.part)) {
    // A whole file wins over numbered files of the same name.
    const [first, ...others] = spellings.sort(
      (a, b) => Number('shards' in a) - Number('shards' in b) || a.rank - b.rank,
    );
    if (others.some(({ folder }) => folder !== first!.folder)) continue;
    shards.set(part, first!.shards ?? [join(first!.folder.path, first!.name)]);
  }
  return { files: new Map([...shards].map(([part, paths]) => [part, paths[0]!])), shards };
}

/** Every folder that has candidates in it or below, with these. */
function deepestFirst(candidates: readonly Candidate[]): [Folder, Candidate[]][] {
  const below = new Map<Folder, Candidate[]>();
  for (const candidate of candidates) {
    for (let folder: Folder | null = candidate.folder; folder !== null; folder = folder.parent) {
      const all = below.get(folder);
      if (all === undefined) below.set(folder, [candidate]);
      else all.push(candidate);
    }
  }
  return [...below].sort(([a], [b]) => b.path.length - a.path.length);
}

function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const key = keyOf(item);
    const group = groups.get(key);
    if (group === undefined) groups.set(key, [item]);
    else group.push(item);
  }
  return groups;
}
