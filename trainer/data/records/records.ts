/** The type of a column's values. A `nested` column holds lists, or records that are not images. */
export type ValueType = 'string' | 'number' | 'other' | 'binary' | 'image' | 'nested';

export interface RecordColumn {
  readonly name: string;
  readonly type: ValueType;
  /**
   * The class names of a Hugging Face `ClassLabel` column. Its values are indices, and a negative value means
   * unlabeled.
   */
  readonly classNames: readonly string[] | null;
  /** Whether pandas saved the data frame's index in this column. */
  readonly isIndex: boolean;
  /** Defined if the values are durations or times of day. */
  readonly unitsPerSecond?: number | undefined;
}

/** Receives one row's values and its location, such as "line 3". Returns false to stop reading. */
export type RecordVisitor = (values: readonly unknown[], location: string) => boolean;

/** A Parquet or JSON file, whose values are typed and may be nested. */
export interface RecordFile {
  readonly path: string;
  readonly columns: readonly RecordColumn[];
  /** Defined if `columns` are only those of the first records. Reads the whole file. Throws DATA_CORRUPT. */
  allColumns?(): Promise<readonly RecordColumn[]>;
  /**
   * Visits the named columns of each row, in order. Binary values are `Uint8Array`s, and missing values are null or
   * undefined.
   *
   * @throws DATA_CORRUPT
   */
  read(names: readonly string[], visit: RecordVisitor): Promise<void>;
}

/** Returns the named columns of the first `count` rows. */
export async function firstRecords(file: RecordFile, names: readonly string[], count: number): Promise<unknown[][]> {
  const rows: unknown[][] = [];
  await file.read(names, (values) => rows.push([...values]) < count);
  return rows;
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** Hugging Face's metadata for each column, by name. It comes from a file, so it must be validated before use. */
export type Features = Readonly<Record<string, unknown>>;

/** Returns the class names of a `ClassLabel` feature, or null for any other feature. */
export function classNamesOf(feature: unknown): string[] | null {
  if (!isObject(feature) || feature['_type'] !== 'ClassLabel') return null;
  const { names } = feature;
  return Array.isArray(names) && names.length > 0 && names.every((name) => typeof name === 'string') ? names : null;
}
