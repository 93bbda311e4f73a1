import { describe, expect, test } from 'vitest';
import { seededRandom } from '../../../../src/support/random.ts';
import type { Dataset } from '../../../../trainer/data/dataset.ts';
import { failureOf } from '../../../support/failures.ts';
import { openTable, samplesOf } from './open-table.ts';

type Cells = (row: number) => string | number;

const ROWS = 200;
const noise = (seed: number): Cells => {
  const random = seededRandom(seed);
  const values = Array.from({ length: 6000 }, () => (random.below(2_000_000) / 10_000).toFixed(4));
  return (row) => values[row]!;
};
const shuffled = (row: number) => (row * 73 + 11) % ROWS;
const base: [string, Cells][] = [
  ['a', noise(1)],
  ['b', noise(2)],
  ['outcome', (row) => (shuffled(row) < ROWS / 2 ? 'no' : 'yes')],
];

function csv(columns: readonly [string, Cells][], rows = ROWS): string {
  const lines = Array.from({ length: rows }, (_, row) => columns.map(([, cells]) => cells(row)).join(','));
  return `${columns.map(([name]) => name).join(',')}\n${lines.join('\n')}\n`;
}

const summaryOf = (dataset: Dataset, name: string) => dataset.columns!.find((column) => column.name === name);
const clean = await openTable(csv(base));

describe('row indexes', () => {
  const withRepeats: Cells = (row) => 3 * (shuffled(row) >> 1);

  test.each<[string, Cells]>([
    ['', shuffled],
    ['', withRepeats],
    ['', (row) => `sample ${shuffled(row) >> 2}`],
    ['Unnamed: 0', withRepeats],
    ['Unnamed: 0.1', withRepeats],
    ['index', withRepeats],
    ['level_0', (row) => Number(shuffled(row) < ROWS / 2)],
    ['__index_level_1__', withRepeats],
    ['...1', withRepeats],
    ['X', (row) => 1 + Math.floor(1.25 * shuffled(row))],
    ['position', shuffled],
    ['patient_id', (row) => 5000 + 3 * shuffled(row)],
    ['PatientId', (row) => `P${shuffled(row)}`],
    ['inpatient_visit_id', (row) => 5000 + (shuffled(row) >> 2)],
    ['RowNumber', (row) => 900 + 7 * shuffled(row)],
  ])('a first column named %j is not an input', async (name, cells) => {
    const dataset = await openTable(csv([[name, cells], ...base]));
    expect(dataset.digest).toBe(clean.digest);
    expect(dataset.columns![0]).toMatchObject({ type: 'index', role: 'dropped' });
  });

  test.each([1.25, 9])(
    'the index of a subset that R has read and saved again is not an input (step %d)',
    async (step) => {
      const original: Cells = (row) => 1 + Math.floor(step * shuffled(row));
      const table = csv([['', shuffled], ['X.1', original], ['X', original], ...base]);
      expect((await openTable(table)).digest).toBe(clean.digest);
    },
  );

  test('the index of a random subset is not an input in a file without a header, but an even grid is', async () => {
    const shapeWith = async (first: Cells) =>
      (await openTable(csv([['', first], ...base]).replace(/^.*\n/, ''))).sampleShape;
    expect(await shapeWith((row) => 5 * shuffled(row) + (row % 3))).toEqual([2]);
    expect(await shapeWith((row) => 5 * shuffled(row))).toEqual([3]);
  });

  test('R row names and a MultiIndex are not inputs', async () => {
    const rowNames = csv([['', withRepeats], ...base]).slice(1);
    const multiIndex = csv([['', (row) => Number(shuffled(row) < ROWS / 2)], ['', withRepeats], ...base]);
    expect((await openTable(rowNames)).digest).toBe(clean.digest);
    expect((await openTable(multiIndex)).digest).toBe(clean.digest);
  });

  test.each<[string, Cells]>([
    ['__index_level_0__', withRepeats],
    ['customer_id', (row) => `C${shuffled(row)}`],
    ['n', (row) => row],
  ])('a last column named %j is not the target', async (name, cells) => {
    expect((await openTable(csv([...base, [name, cells]]))).digest).toBe(clean.digest);
  });

  test.each<[string, Cells]>([
    ['index', noise(3)],
    ['uv_index', (row) => row % 11],
    ['store_id', (row) => row % 4],
    ['year', (row) => 1800 + row],
  ])('a measurement named %j stays an input', async (name, cells) => {
    expect((await openTable(csv([[name, cells], ...base]))).sampleShape).toEqual([3]);
  });

  test('a class with an ID-like name stays the target', async () => {
    const dataset = await openTable(csv([...base, ['species_id', (row) => row % 3]]));
    expect(dataset.preparation).toMatchObject({ input: { target: 'species_id' }, outputs: ['0', '1', '2'] });
  });
});

describe('inferred types', () => {
  test('a wide table gives the same numbers as a narrow one', async () => {
    const withGaps: Cells = (row) => (row % 9 === 5 ? 'NA' : base[0]![1](row));
    const filler = Array.from({ length: 300 }, (_, at): [string, Cells] => [`constant${at}`, () => 1]);
    const narrow = await openTable(csv([['gaps', withGaps], ...base]));
    const wide = await openTable(csv([['gaps', withGaps], ...filler, ...base]));
    expect(samplesOf(wide, wide.train)).toEqual(samplesOf(narrow, narrow.train));
  });

  test('codes with leading zeros are categories', async () => {
    const dataset = await openTable(csv([['area', (row) => ['02139', '60601', '10001'][row % 3]!], ...base]));
    expect(dataset.preparation!.input).toMatchObject({
      columns: [{ kind: 'category', values: ['02139', '10001', '60601'] }, {}, {}],
    });
  });

  test.each(['postal', 'zip5', 'billingZip', 'shipPostalCode', 'ZIP_CD'])('%s holds postal codes', async (name) => {
    const dataset = await openTable(csv([[name, (row) => [94110, 60601, 10001][row % 3]!], ...base]));
    expect(summaryOf(dataset, name)).toMatchObject({ type: 'category', inputs: 3 });
  });

  test('labels with leading zeros are classes and keep their names', async () => {
    const dataset = await openTable(csv([base[0]!, ['code', (row) => String(row % 25).padStart(3, '0')]]));
    expect(dataset.preparation!.outputs!.slice(0, 3)).toEqual(['000', '001', '002']);
    expect(dataset.train.count + dataset.test.count).toBe(ROWS);
  });

  test.each<[string, Cells]>([
    ['empty cells', (row) => (row % 8 === 0 ? `remark${row}` : '')],
    ['a placeholder', (row) => (row % 8 === 0 ? `remark${row}` : '-')],
    ['a common answer', (row) => (row % 8 === 0 ? `called back ${row} times` : 'ok')],
  ])('free text among %s is dropped', async (_, cells) => {
    const dataset = await openTable(csv([['comment', cells], ...base]));
    expect(dataset.digest).toBe(clean.digest);
    expect(summaryOf(dataset, 'comment')).toMatchObject({ type: 'text', role: 'dropped' });
  });

  test('a sparse category is kept', async () => {
    const dataset = await openTable(csv([['flag', (row) => ['red', 'blue'][row % 20] ?? ''], ...base]));
    expect(summaryOf(dataset, 'flag')).toMatchObject({ type: 'category', inputs: 3 });
  });

  test.each(['CAFÉ NOIR', 'cafe\u0301 noir', 'café  noir', 'café\u00a0noir', 'café noir\u200b'])(
    'the spelling %j is merged in labels and in categories',
    async (variant) => {
      const table = (spelling: string) => {
        const cells: Cells = (row) => (row % 2 === 1 ? 'tea' : row % 30 === 0 ? spelling : 'café noir');
        return openTable(csv([base[0]!, ['ordered', (row) => cells(row + 2)], ['label', cells]]));
      };
      const dataset = await table(variant);
      expect(dataset.preparation!.outputs).toEqual(['café noir', 'tea']);
      expect(dataset.digest).toBe((await table('café noir')).digest);
      expect(dataset.notes!.filter((note) => note.includes('merged'))).toHaveLength(2);
    },
  );

  test('spellings that are all frequent stay apart, unless the column is declared a category', async () => {
    const text = csv([
      base[0]!,
      ['genotype', (row) => ['AA', 'Aa', 'aa'][row % 3]!],
      ['label', (row) => 'aAbB'[row % 4]!],
    ]);
    const dataset = await openTable(text);
    expect(dataset.preparation!.outputs).toEqual(['A', 'B', 'a', 'b']);
    expect(summaryOf(dataset, 'genotype')).toMatchObject({ inputs: 3 });
    const merged = await openTable(text, { columns: { label: 'category' } });
    expect(merged.preparation!.outputs).toEqual(['A', 'B']);
  });

  test.each<[string, Cells, string | undefined, string]>([
    ['price', (row) => 99 + 50 * (row % 16), undefined, 'regression'],
    ['price', (row) => 99 + 50 * (row % 16), 'classification', 'classification'],
    ['class', (row) => 10 * (row % 16), undefined, 'classification'],
    ['product', (row) => 1001 + (row % 16), undefined, 'classification'],
    ['status', (row) => [200, 201, 204, 301, 302, 400, 404, 500][row % 8]!, undefined, 'classification'],
  ])('the few integers of the target %s, %s, with the task %s give %s', async (target, cells, task, expected) => {
    const dataset = await openTable(csv([base[0]!, [target, cells]]), { target, task });
    expect(dataset.task).toBe(expected);
  });

  test('letters in both cases stay separate classes', async () => {
    const dataset = await openTable(csv([base[0]!, ['label', (row) => 'abcdeABCDE'[row % 10]!]]));
    expect(dataset.outputShape).toEqual([10]);
  });

  test('a constant last column is quoted, and reported as a guess', async () => {
    const text = csv([...base, ['Remarks', () => 'checked']]);
    const guessed = await failureOf(openTable(text), 'CONFIG_INVALID');
    expect(guessed.message).toMatch(/"Remarks" is "checked" in every row.*default target.*last column/);
    const named = await failureOf(openTable(text, { target: 'Remarks' }), 'CONFIG_INVALID');
    expect(named.message).not.toContain('guessed');
  });
});

describe('data.columns', () => {
  test('drops a column, even one that is last or cannot be parsed', async () => {
    const numbers = noise(4);
    const broken: Cells = (row) => (row === 7 ? 'abc' : numbers(row));
    const dataset = await openTable(csv([...base, ['extra', broken]], 5000), { columns: { extra: 'drop' } });
    expect(dataset.digest).toBe((await openTable(csv(base, 5000))).digest);
  });

  test('retypes inputs', async () => {
    const text = csv([
      ['region', (row) => 10 * (row % 3)],
      ['hour', (row) => `0${row % 9}`],
      ['step', (row) => row],
      ['gene', (row) => ['AA', 'Aa', 'aa'][row % 3]!],
      ...base,
    ]);
    const columns = { region: 'category', hour: 'number', step: 'number', gene: 'case-sensitive-category' } as const;
    const dataset = await openTable(text, { columns });
    expect(dataset.columns!.slice(0, 4)).toMatchObject([
      { type: 'category', inputs: 3 },
      { type: 'number', inputs: 1 },
      { type: 'number', inputs: 1 },
      { type: 'category', inputs: 3 },
    ]);
  });

  test('reads stray texts in a number column as missing, with a warning', async () => {
    const dataset = await openTable(csv([['dose', (row) => (row % 4 === 0 ? 'n.d.' : row % 50)], ...base]), {
      columns: { dose: 'number' },
    });
    expect(summaryOf(dataset, 'dose')).toMatchObject({ type: 'number', inputs: 2 });
    expect(dataset.warnings).toEqual([expect.stringMatching(/"dose": 50 of 200 values .* "n.d." at line 2/)]);
  });

  test('retypes the target', async () => {
    const text = csv([base[0]!, ['grade', (row) => (row % 4) / 2], ['stars', (row) => row % 5]]);
    expect(await openTable(text, { columns: { stars: 'number' } })).toMatchObject({ task: 'regression' });
    const grades = await openTable(text, { target: 'grade', columns: { grade: 'category' } });
    expect(grades.preparation!.outputs).toEqual(['0', '0.5', '1', '1.5']);
    expect(grades.train.count + grades.test.count).toBe(ROWS);
  });

  test.each([
    [{ columns: { c: 'drop' } }, 'there is no column "c"; use one of a, b, outcome'],
    [{ columns: { outcome: 'drop' }, target: 'outcome' }, 'is set to "drop" in data.columns'],
  ] as const)('refuses %j', async (fields, message) => {
    expect((await failureOf(openTable(csv(base, 400), fields), 'CONFIG_INVALID')).message).toContain(message);
  });
});

describe('wide tables', () => {
  const wide = (count: number, cells: (column: number, row: number) => string) =>
    Array.from({ length: count }, (_, column): [string, Cells] => [`c${column}`, (row) => cells(column, row)]);

  test('give the same samples as narrow ones, although their numbers are stored compactly', async () => {
    const cells = noise(5);
    const columns = wide(300, (column, row) => (row === 90 ? '' : String(cells(column * 7 + row))));
    const all = await openTable(csv([...columns, base[2]!], 100));
    const few = await openTable(csv([...columns.slice(0, 3), base[2]!], 100));
    expect(all.sampleShape).toEqual([100 * few.sampleShape[0]!]);
    const width = few.sampleShape[0]!;
    const heads = (dataset: Dataset) => samplesOf(dataset, dataset.train).map((row) => row.slice(0, width));
    expect(heads(all)).toEqual(heads(few));
  });

  // No cell decides the decimal separator, so each column scans all others.
  test('of 20,000 ambiguous columns are read', async () => {
    const columns = wide(20_000, (column, row) => `${1 + (row % 9)}.${101 + (column % 800)}`);
    expect((await openTable(csv([...columns, ['label', (row) => row % 2]], 10))).sampleShape).toEqual([20_000]);
  });
});
