import { configError } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import type { TaskName } from '../tasks/task.ts';
import type { DownloadComponents, DownloadOptions } from './builtin/download.ts';
import type { Dataset } from './dataset.ts';
import type { FileSet, NamedPart } from './discovery/file-sets.ts';
import type { FoundFile } from './discovery/folder-tree.ts';
import type { Preparation } from './preparation.ts';
import type { Reference } from './reference.ts';
import type { ColumnTypes } from './tables/column-types.ts';

/** A reader for one kind of data. Every source is registered in `data-sources.ts`. */
export interface DataSource {
  /** The value of `data.kind` that selects this source. */
  readonly name: string;
  /** How to recognize the source's files. Null if the samples are generated, in which case no path is needed. */
  readonly files: FileConvention | null;
  /** The default model from the zoo for this kind of data. */
  readonly model: string;
  /** The kinds of model input that this source can give. The default is only `images`. */
  readonly inputs?: readonly Preparation['input']['kind'][];
  /** The task, if it is the same for all data of this kind. Undefined if it must be inferred from the data. */
  readonly task?: TaskName;
  /**
   * Returns the input and output shapes if they are known without reading the data, or else null.
   *
   * @param isPublished whether the data is the public data set that `fetch` downloads
   */
  shapes?(fields: DataFields, isPublished: boolean): Pick<Dataset, 'sampleShape' | 'outputShape'> | null;
  /** Downloads the data set into a folder. Undefined if the data set cannot be downloaded. */
  fetch?(folder: string, components: DownloadComponents, options: Partial<DownloadOptions>): Promise<void>;
  /** Throws CONFIG_INVALID, DATA_MISSING, DATA_CORRUPT. */
  open(fields: DataFields, context: SourceContext): Promise<Dataset>;
  /** The `data` options that this source supports. The default is none. */
  readonly options?: readonly (keyof DataOptions)[];
}

/** The fields of the manifest's `data` section that only some sources support. */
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

/** The options of a source that needs no shared statistics, so that each peer can train on its own private files. */
export const privateDataOptions = ['shards', 'testPath', 'classes'] as const satisfies (keyof DataOptions)[];

/** The manifest fields that select the samples. */
export interface DataFields extends SampleCounts, DataOptions {
  /** The task, if the user set one. It decides whether integer targets are classes or regression targets. */
  readonly task?: string | undefined;
  /** The model of a manifest that an earlier release may have planned, and the digest in the run's checkpoint. */
  readonly planned?: { readonly topology: unknown; readonly dataDigest?: string | undefined } | undefined;
  /** The split that gives a part to validation, if any. */
  readonly validation?: 'train' | 'test' | undefined;
  /** See `readAsStored`. */
  readonly isLegacy?: boolean;
}

/** The manifest fields that select the samples, plus the kind and location of the data. */
export interface DataSpec extends DataFields {
  readonly kind: string;
  readonly path: string | null;
  /** Generates the data, or selects its held-out samples. Defaults to the run's seed. */
  readonly seed?: number | undefined;
  /** The private data of one or more sites, which are pooled. It replaces `path`. */
  readonly paths?: readonly string[] | undefined;
  /** The preprocessing of the model that the run starts from. */
  readonly reference?: Reference | undefined;
  /** See `HoldoutOptions`. Defaults to true. */
  readonly holdsOut?: boolean;
}

/** The context that a source needs to open a data set. */
export interface SourceContext extends HoldoutOptions {
  readonly disk: Disk;
  /** The user's file or folder, or the cache folder for this kind of data. */
  readonly place: string;
  /** Finds the data set's files in the user's folder or the cache. Throws DATA_MISSING, CONFIG_INVALID. */
  findFiles(): Promise<FileSet>;
  /** Defines the columns, classes and scaling. If null, they are inferred from the data. */
  readonly reference: Reference | null;
}

/** How samples are split into a training set and a test set. */
export interface HoldoutOptions {
  readonly seed: number;
  /** Whether to hold out test samples if the data has no test split. If false, both splits use all samples. */
  readonly holdsOut: boolean;
}

/** The file naming conventions of a source. */
export interface FileConvention {
  /** Describes the files in error messages, for example "the four IDX files of MNIST". */
  readonly description: string;
  /** Returns which part of a data set a file name denotes, or null if the file does not belong to this source. */
  partOf(name: string): NamedPart | null;
  /**
   * Whether the files together form a data set, regardless of naming conventions. `files` is either the one file that
   * the user named or the first few thousand files of a folder.
   */
  accepts?(files: readonly FoundFile[]): boolean;
  /** Maps each required part to its usual file name. */
  readonly needed: Readonly<Record<string, string>>;
  /** The hint to show if none of the files is found. */
  readonly hint: string;
}

/** How many samples to take, evenly from each split. Null means all, or the default count for generated data. */
export interface SampleCounts {
  readonly train: number | null;
  readonly test: number | null;
}

/**
 * Returns how many training samples to read when only the test set is needed. Tables and arrays need all of them
 * (null), because the classes and the scaling are inferred from the training data.
 */
export function trainCountForEvaluation({ task }: DataSource): number | null {
  return task === undefined ? null : 1;
}

/**
 * Returns how many of a split's `present` samples to use.
 *
 * @param place the location of the samples, for error messages
 * @throws CONFIG_INVALID if more samples are requested than exist
 */
export function usedSamples(
  split: keyof SampleCounts,
  requested: number | null,
  present: number,
  place: string,
): number {
  if (requested === null || requested <= present) return requested ?? present;
  throw configError(
    `data.${split}`,
    `${requested} samples were requested, but ${place} has only ${present}`,
    `use at most ${present}, or null to use all samples`,
  );
}

/** Whether a peer goes on from its checkpoint. Refusing its data then would lose the work that it has done. */
export function isResumed({ planned }: DataFields): boolean {
  return planned?.dataDigest !== undefined;
}
