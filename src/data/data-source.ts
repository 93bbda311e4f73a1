import type { Disk } from '../support/disk.ts';
import { MurmurError } from '../support/errors.ts';
import type { TaskName } from '../tasks/task.ts';
import type { DownloadComponents, DownloadOptions } from './builtin/download.ts';
import type { Dataset } from './dataset.ts';
import type { FileSet, NamedPart } from './discovery/file-sets.ts';
import type { FoundFile } from './discovery/folder-tree.ts';
import type { ColumnTypes } from './tables/column-types.ts';

/** Where samples come from: a kind of data. Each has a file of its own and a line in `data-sources.ts`. */
export interface DataSource {
  /** What `data.kind` calls it. */
  readonly name: string;
  /** How its files are known; null where its samples follow from the manifest alone, so that it takes no path. */
  readonly files: FileForm | null;
  /** The model of the zoo that is trained on it where a run names none. */
  readonly model: string;
  /** What its samples are for, whatever they are; left out where only a look at them tells. */
  readonly task?: TaskName;
  /**
   * What is known of its samples without a look at them; null, or left out, where that tells nothing.
   *
   * @param isPublished whether they are those that `fetch` brings
   */
  shapes?(fields: DataFields, isPublished: boolean): Pick<Dataset, 'sampleShape' | 'outputShape'> | null;
  /** Fills a folder with its files from where they are published; absent where they are nowhere. */
  fetch?(folder: string, components: DownloadComponents, options: Partial<DownloadOptions>): Promise<void>;
  /** Throws CONFIG_INVALID, DATA_MISSING, DATA_CORRUPT. */
  open(fields: DataFields, surroundings: Surroundings): Promise<Dataset>;
  /** Those of the manifest's options that it knows of; none where left out. */
  readonly options?: readonly (keyof DataOptions)[];
}

/** What some sources can be told beside the number of samples; see the manifest's `data`. */
export interface DataOptions {
  readonly target?: string | undefined;
  readonly columns?: ColumnTypes | undefined;
  readonly context?: number | undefined;
  readonly tokens?: string | undefined;
  readonly size?: number | undefined;
  readonly augment?: boolean | undefined;
  readonly shards?: 'split' | 'own' | undefined;
  readonly testPath?: string | undefined;
  readonly classes?: readonly string[] | undefined;
}

export const optionNames = [
  'target',
  'columns',
  'context',
  'tokens',
  'size',
  'augment',
  'shards',
  'testPath',
  'classes',
] as const satisfies (keyof DataOptions)[];

/** Options of a source whose samples mean the same wherever they lie, so that each peer can have its own. */
export const ownShardOptions = ['shards', 'testPath', 'classes'] as const satisfies (keyof DataOptions)[];

/** What of a manifest's `data` says which samples there are. */
export interface DataFields extends SampleCounts, DataOptions {
  /** What the run trains for, where it says so: whole numbers can be classes, or numbers to be said as such. */
  readonly task?: string | undefined;
}

/** The manifest's fields that say which samples there are, and where. */
export interface PlacedData extends DataFields {
  readonly kind: string;
  readonly path: string | null;
}

/** What a source may need beside its counts. */
export interface Surroundings extends Dealing {
  readonly disk: Disk;
  /** A file or folder of the user's, or the cache's folder for this kind. */
  readonly place: string;
  /** Its files, from the user's folder or the cache. Throws DATA_MISSING, CONFIG_INVALID. */
  findFiles(): Promise<FileSet>;
  /** Of samples that only this peer has: those that all have, which tell what columns, classes and scales there are. */
  readonly shared: Dataset | null;
}

/** How samples become those to train on and those to test on. */
export interface Dealing {
  readonly seed: number;
  /** Whether some are held out where there are no others to test on. If not, all are for both. */
  readonly holdsOut: boolean;
}

/** How the files of a source are named. */
export interface FileForm {
  /** For errors: "the four IDX files of MNIST". */
  readonly description: string;
  /** What a file of this name is; null for one of something else. */
  partOf(name: string): NamedPart | null;
  /** Whether these files, the first thousands of a folder or one that is named, are such a data set as a whole, however they are called. */
  takes?(files: readonly FoundFile[]): boolean;
  /** The parts without which there is no such data set, and the names under which they are published. */
  readonly needed: Readonly<Record<string, string>>;
  /** What to do where none of them is there. */
  readonly hint: string;
}

/** How many samples to use, counted from the first; null takes all, or what a source that generates them makes unasked. */
export interface SampleCounts {
  readonly train: number | null;
  readonly test: number | null;
}

/** Samples to train on that are read where only those to test on are wanted: of tables and arrays, all tell what they mean. */
export function neededToTest({ task }: DataSource): number | null {
  return task === undefined ? null : 1;
}

/**
 * How many of the `present` samples of a split are used.
 *
 * @param place where they are, as errors name it
 * @throws CONFIG_INVALID where there are fewer than asked for
 */
export function usedSamples(split: keyof SampleCounts, asked: number | null, present: number, place: string): number {
  if (asked === null || asked <= present) return asked ?? present;
  throw new MurmurError({
    code: 'CONFIG_INVALID',
    field: `data.${split}`,
    problem: `${asked} samples are asked for and ${place} has ${present}`,
    hint: `use at most ${present}, or null for all`,
  });
}
