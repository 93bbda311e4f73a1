import { firstRecords, type RecordFile } from './records.ts';

/** Common names of the field that holds the documents, in order of preference. */
const TEXT_FIELDS = ['text', 'content', 'document', 'raw_content', 'article', 'story', 'sentence', 'code', 'body'];
const LABEL_FIELD = /^(label|target|class|y)$/i;
const SAMPLED_ROWS = 200;
/** Strings that are this long on average, and mostly distinct, are prose rather than categories or IDs. */
const PROSE_CHARACTERS = 40;

/** Returns the field that holds the documents: one with a common name, or else the only one that holds prose. */
export async function textFieldOf(file: RecordFile): Promise<string | null> {
  const names = stringFields(file);
  const usual = TEXT_FIELDS.flatMap((field) => names.filter((name) => name.toLowerCase() === field));
  if (usual.length > 0) return usual[0]!;
  if (file.columns.length === 1) return names[0] ?? null;
  const prose = await proseFields(file);
  return prose.length === 1 ? prose[0]! : null;
}

/** Infers the kind of data in a Parquet or JSON file from its columns. */
export async function kindOfRecords(file: RecordFile): Promise<'images' | 'text' | 'table'> {
  if (file.columns.some(({ type }) => type === 'image')) return 'images';
  const columns = file.columns.filter(({ isIndex }) => !isIndex);
  const hasLabel = columns.some(({ name }) => LABEL_FIELD.test(name));
  const numbers = columns.filter(
    ({ name, type }) => type === 'number' && !LABEL_FIELD.test(name) && !/(^|_)(id|idx|index)$/i.test(name),
  );
  if (hasLabel && numbers.length > 1) return 'table';
  const strings = stringFields(file);
  if (strings.some((name) => name.toLowerCase() === 'text') || (columns.length === 1 && strings.length === 1)) {
    return 'text';
  }
  if (numbers.length > 1) return 'table';
  const prose = await proseFields(file);
  const isNamed = prose.some((name) => TEXT_FIELDS.includes(name.toLowerCase()));
  return isNamed || (prose.length > 0 && columns.length - prose.length <= 2) ? 'text' : 'table';
}

export function stringFields({ columns }: RecordFile): string[] {
  return columns.filter(({ type, isIndex }) => type === 'string' && !isIndex).map(({ name }) => name);
}

async function proseFields(file: RecordFile): Promise<string[]> {
  const names = stringFields(file);
  const rows = await firstRecords(file, names, SAMPLED_ROWS);
  return names.filter((_, at) => {
    const texts = new Set(rows.map((row) => String(row[at] ?? '')));
    const characters = [...texts].reduce((sum, text) => sum + text.length, 0);
    const isSpaced = [...texts].some((text) => /[\s\u3000-\u9fff]/.test(text));
    return isSpaced && 2 * texts.size > rows.length && characters >= PROSE_CHARACTERS * texts.size;
  });
}
