import type { FileConvention } from '../data-source.ts';
import type { FileSet } from '../discovery/file-sets.ts';

/** File extensions in order of preference, for a table that exists in several formats. */
const ENDINGS = ['csv', 'tsv', 'tab', 'parquet', 'pq', 'jsonl', 'ndjson', 'json', 'xlsx', 'xlsm'];
const TABLE_NAME = new RegExp(`^(.*?)\\.(${ENDINGS.join('|')})(\\.gz)?$`, 'is');
/** Files that describe a data set, a model or a program, and the lock files of Excel. */
export const METADATA_NAME =
  /^(~\$.*|(dataset_(infos?|dict)|dataset-metadata|croissant|datapackage|state|(.*_)?config|tokenizer|special_tokens_map|vocab|package(-lock)?|tsconfig|manifest|summary)\.json)$/i;
/** The documentation and loading script that come with a published data set. */
export const CARD_NAME = /^(readme|licen[cs]e|citation|changelog|notice)\b|\.py$/i;
export const SPLITS = 'train|training|test|testing|val|valid|validation|dev|eval|holdout';
/** Matches names such as `train`, `mnist_train`, `train-00000-of-00001` and `wine.test`. */
const SPLIT_NAME = new RegExp(`^(?:(.+?)[-_. ])?(${SPLITS})(?:[-_. ](set|data|0+-of-0+1(?:-[0-9a-f]+)?))?$`, 'is');

/** Matches a single table, or one table per split. */
export const tableFiles: FileConvention = {
  description: 'a table (CSV, TSV, Parquet, JSON Lines or .xlsx)',
  partOf(name) {
    const table = tableName(name);
    if (table === null) return null;
    const [, set = '', split] = SPLIT_NAME.exec(table.stem) ?? ['', table.stem];
    const part = split === undefined || /^train/i.test(split) ? 'train' : /^test/i.test(split) ? 'test' : 'validation';
    const formatRank = 2 * ENDINGS.indexOf(table.extension) + (table.isGzipped ? 1 : 0);
    // Prefer wine_train.csv to wine.csv, which probably also contains the rows of wine_test.csv.
    const rank = formatRank + (split === undefined ? 2 * ENDINGS.length : 0);
    return {
      set: set.toLowerCase(),
      part,
      rank,
      isIncidental: split === undefined && /json|xls/.test(table.extension),
    };
  },
  needed: { train: 'train.csv' },
  hint: 'give the path of a table, such as data.path=DIR/wine.csv, or of a folder with train.csv and test.csv',
};

/** The parts of a table file's name, or null for any other file. */
export function tableName(name: string): { stem: string; extension: string; isGzipped: boolean } | null {
  const [, stem, extension, gzip] = TABLE_NAME.exec(name) ?? [];
  if (stem === undefined || METADATA_NAME.test(name)) return null;
  return { stem, extension: extension!.toLowerCase(), isGzipped: gzip !== undefined };
}

/** Whether a table's file name includes a split, as `wine_train.csv` does. */
export function hasSplitName(name: string): boolean {
  return SPLIT_NAME.test(tableName(name)?.stem ?? '');
}

/** The shards of each split, in order. A split that does not exist has none. */
export interface Splits {
  readonly train: readonly string[];
  readonly validation: readonly string[];
  readonly test: readonly string[];
}

export function splitsOf({ files, shards }: FileSet): Splits {
  const of = (part: string) => shards?.get(part) ?? (files.has(part) ? [files.get(part)!] : []);
  return { train: of('train'), validation: of('validation'), test: of('test') };
}
