import type { DataLoss } from '../data-loss.ts';
import type { HoldoutOptions, SampleCounts } from '../data-source.ts';
import { missingData } from '../read-file.ts';
import { evenSampleOf } from '../sampling/even-sample.ts';
import { holdoutSelector, holdoutSplit, SAMPLES_PER_TEST } from '../sampling/holdout.ts';
import { HASHED_SAMPLES } from '../sampling/holdout-record.ts';
import { mergeRows } from '../sampling/merge-rows.ts';
import { isMissing } from './cells.ts';
import { MAX_DISTINCT } from './column.ts';
import type { FileColumns } from './infer-format.ts';
import { holdsNoData } from './parse-rows.ts';
import { readColumns } from './read-columns.ts';
import { SubjectRows } from './subjects.ts';
import type { TableRows } from './table-rows.ts';

/** More than are hashed, because those whose target is not a number are skipped later. */
const FIRST_HELD_OUT = 4 * HASHED_SAMPLES;

export interface RowChoice extends SampleCounts, HoldoutOptions {
  /** The position of the target column. */
  readonly target: number;
  /** Whether a target such as "NA", which could mark a missing value, names a class. */
  readonly isClass: (text: string) => boolean;
  /** The position of a column that may identify subjects, which are then held out whole. */
  readonly subject?: number | undefined;
  /** Whether the table is only compared with a model's holdout record, which needs just its first rows. */
  readonly isCompared?: boolean;
}

/** Positions among the rows that have a target, or among those that are stored. */
interface Positions {
  readonly train: Uint32Array;
  readonly test: Uint32Array;
  /** See `Dataset`. */
  readonly firstHeldOut: Uint32Array;
}

export interface ChosenRows extends Positions {
  readonly table: FileColumns;
  /** The number of rows that have a target, stored or not. */
  readonly labeled: number;
  /** What the whole table loses. It is not yet checked, except for lost shards. */
  readonly losses: readonly DataLoss[];
  /** If a limit or a held-out subject could take a class from training, the first distinct targets that it must have. */
  readonly targets: ReadonlySet<string>;
  /** See `Dataset`. */
  readonly subjectColumn: string | undefined;
}

/**
 * Reads the rows that have a target, and splits them. With a limit, the rows are counted first, so that only an even
 * sample of them has to be stored.
 *
 * @throws DATA_CORRUPT, DATA_MISSING if a shard has no rows with a target
 */
export async function readChosenRows(file: string, rows: TableRows, choice: RowChoice): Promise<ChosenRows> {
  const labeled = new LabeledScan(file, rows, choice);
  const storesAll = choice.train === null || (choice.test === null && !choice.holdsOut) || choice.isCompared;
  if (storesAll) {
    const table = await readColumns(
      file,
      labeled.rows(() => true),
      choice.target,
    );
    return { table, ...labeled.positions(), ...labeled.findings() };
  }
  await labeled.rows(() => false).read(() => true);
  const inFile = labeled.positions();
  const merged = mergeRows([inFile.train, inFile.test, inFile.firstHeldOut]);
  let stored = 0;
  const chosen = labeled.rows((row) => {
    if (row !== merged.rows[stored]) return false;
    stored++;
    return true;
  });
  const table = await readColumns(file, chosen, choice.target);
  const [train, test, firstHeldOut] = merged.places as [Uint32Array, Uint32Array, Uint32Array];
  return { table, train, test, firstHeldOut, ...labeled.findings() };
}

/** The rows of one file of a table. */
interface FileRows {
  labeled: number;
  unlabeled: number;
  firstUnlabeled?: string;
}

/** Passes over the rows that have a target, and counts the others. The counts are those of the latest pass. */
class LabeledScan {
  count = 0;
  readonly #file: string;
  readonly #all: TableRows;
  readonly #choice: RowChoice;
  #targets = new Set<string>();
  readonly #files = new Map<string, FileRows>();
  /** Null once the rows have been split. */
  #subjects: SubjectRows | null;
  #subjectColumn: string | undefined;

  constructor(file: string, all: TableRows, choice: RowChoice) {
    this.#file = file;
    this.#all = all;
    this.#choice = choice;
    this.#subjects = choice.subject === undefined ? null : new SubjectRows(all.names[choice.subject]!);
  }

  /** Returns the rows whose position among those with a target `isChosen`. */
  rows(isChosen: (position: number) => boolean): TableRows {
    const { target, subject, train, seed, holdsOut, isCompared, isClass } = this.#choice;
    const most = isCompared && subject === undefined ? SAMPLES_PER_TEST * FIRST_HELD_OUT : Number.POSITIVE_INFINITY;
    const read: TableRows['read'] = (take) => {
      const isHeldOut = holdsOut ? holdoutSelector(seed) : () => false;
      this.count = 0;
      this.#files.clear();
      return this.#all.read((cells, place, shard = this.#file) => {
        const file = this.#files.getOrInsert(shard, { labeled: 0, unlabeled: 0 });
        const value = cells[target]!.trim();
        if (isMissing(value) && !isClass(value)) {
          if (holdsNoData(cells)) return true;
          file.unlabeled++;
          file.firstUnlabeled ??= place.replace(/ of .*/s, '');
          return true;
        }
        file.labeled++;
        this.#subjects?.add(cells[subject!]!.trim(), value);
        if (train && !isHeldOut() && this.#targets.size < MAX_DISTINCT) this.#targets.add(value);
        return (!isChosen(this.count++) || take(cells, place)) && this.count < most;
      });
    };
    return { ...this.#all, read };
  }

  /** Splits the rows after the first pass. */
  positions(): Positions {
    const choice = this.#choice;
    const isHeldOut = this.#subjects?.holdout(choice.seed) ?? undefined;
    if (isHeldOut !== undefined) {
      this.#subjectColumn = this.#all.names[choice.subject!];
      this.#targets = new Set(this.#subjects!.targets.keys());
    }
    this.#subjects = null;
    const all = holdoutSplit(this.count, choice, isHeldOut);
    const sample = (part: 'train' | 'test') => evenSampleOf(all[part], choice[part]);
    const firstHeldOut = all.test.slice(0, choice.holdsOut ? FIRST_HELD_OUT : 0);
    return { train: sample('train'), test: sample('test'), firstHeldOut };
  }

  findings(): Pick<ChosenRows, 'labeled' | 'losses' | 'targets' | 'subjectColumn'> {
    return { labeled: this.count, losses: this.#losses(), targets: this.#targets, subjectColumn: this.#subjectColumn };
  }

  #losses(): DataLoss[] {
    // A table without any target is no split at all.
    if (this.count === 0 || this.#choice.isCompared) return [];
    const name = this.#all.names[this.#choice.target]!;
    const files = [...this.#files].filter(([, { unlabeled }]) => unlabeled > 0);
    const count = files.reduce((sum, [, { unlabeled }]) => sum + unlabeled, 0);
    const loss = {
      count,
      total: this.count + count,
      unit: 'row',
      reason: `without a value for the target ${name}`,
      files: files.map(([path, { firstUnlabeled }]) => `${path}, ${firstUnlabeled}`),
      hint: 'fill in the target or delete those rows, or choose another column with data.target',
    };
    const [path] = files.find(([, { labeled }]) => labeled === 0) ?? [];
    if (path === undefined) return [loss, ...(this.#all.losses ?? [])];
    const problem = `is a shard without any value for the target ${name}`;
    throw missingData('data', path, 'add the values, or move the file away', problem);
  }
}
