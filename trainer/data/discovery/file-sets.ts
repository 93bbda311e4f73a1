import { join } from 'node:path';
import type { Folder, FoundFile } from './folder-tree.ts';

/** The data set and part that a file name denotes. */
export interface NamedPart {
  /** The name prefix that all files of the data set share. Empty for standard names such as `train.csv`. */
  readonly set: string;
  readonly part: string;
  /** If a folder has several files for the same part, the one with the lowest rank is read. */
  readonly rank: number;
  /** Whether such files often accompany other data. If so, the file is used only when no other data set is found. */
  readonly isIncidental?: boolean;
}

/** A single file, or a group of numbered shards that is treated as one file. */
export interface SetFile extends FoundFile {
  readonly shards?: readonly string[];
}

/** The files of one data set. */
export interface FileSet {
  readonly folder: string;
  readonly set: string;
  /** Maps each part to its path. */
  readonly files: ReadonlyMap<string, string>;
  /** Maps each part to the paths of all its shards, in order. `files` has only the first shard. */
  readonly shards?: ReadonlyMap<string, readonly string[]>;
  /** Notes on which files were chosen, for the user to check. */
  readonly notes?: readonly string[];
}

export interface FileSets {
  /** The data sets that have all required parts. */
  readonly whole: readonly FileSet[];
  /** If no data set is complete, the one with the most parts. */
  readonly broken: FileSet | null;
}

interface Candidate extends SetFile, NamedPart {}

/**
 * Groups files into data sets. The files of a data set may be in one folder or in sibling subfolders. If a folder holds
 * a complete data set, copies of it in subfolders are ignored.
 *
 * @param partOf returns null for a file that is not of this kind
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
    for (const [set, parts] of Map.groupBy(unused, (candidate) => candidate.set)) {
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

/** Picks the path of each part. A part that exists in two folders is ambiguous, so it is omitted. */
function joined(candidates: readonly Candidate[]): Pick<FileSet, 'files' | 'shards'> {
  const shards = new Map<string, readonly string[]>();
  for (const [part, spellings] of Map.groupBy(candidates, (candidate) => candidate.part)) {
    // Prefer a single file to numbered shards of the same name.
    const [first, ...others] = spellings.sort(
      (a, b) => Number('shards' in a) - Number('shards' in b) || a.rank - b.rank,
    );
    if (others.some(({ folder }) => folder !== first!.folder)) continue;
    shards.set(part, first!.shards ?? [join(first!.folder.path, first!.name)]);
  }
  return { files: new Map([...shards].map(([part, paths]) => [part, paths[0]!])), shards };
}

/** Lists each folder with the candidates in it or in its subfolders, deepest folder first. */
function deepestFirst(candidates: readonly Candidate[]): [Folder, Candidate[]][] {
  const below = new Map<Folder, Candidate[]>();
  for (const candidate of candidates) {
    for (let folder: Folder | null = candidate.folder; folder !== null; folder = folder.parent) {
      below.getOrInsert(folder, []).push(candidate);
    }
  }
  return [...below].sort(([a], [b]) => b.path.length - a.path.length);
}
