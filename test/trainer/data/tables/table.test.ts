import { gzipSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { failureOf } from '../../../support/failures.ts';
import { openTable, samplesOf } from './open-table.ts';

/** Ten rows of two kinds of fruit. */
const rows = [
  ['weight', 'color', 'price', 'kind'],
  ...Array.from({ length: 10 }, (_, at) => [
    `${100 + at * 10}.5`,
    at % 3 === 0 ? 'red' : 'green',
    `${1200 + at * 300}`,
    at % 2 === 0 ? 'apple' : 'pear',
  ]),
];
const written = (separator = ',', end = '\n', cells = rows) => cells.map((row) => row.join(separator) + end).join('');
const clean = await openTable(written());

describe('a table', () => {
  it('becomes standardized numbers, one-hot categories and a label', () => {
    expect(clean).toMatchObject({ name: 'table', task: 'classification', sampleShape: [4], outputShape: [2] });
    expect([clean.train.count, clean.test.count]).toEqual([8, 2]);
    expect(clean.preparation?.outputs).toEqual(['apple', 'pear']);
    const train = samplesOf(clean, clean.train);
    for (const column of [0, 3]) {
      expect(train.reduce((sum, row) => sum + row[column]!, 0)).toBeCloseTo(0, 1);
      expect(train.reduce((sum, row) => sum + row[column]! ** 2, 0) / train.length).toBeCloseTo(1, 1);
    }
    for (const [, green, red] of train) expect(green! + red!).toBe(1);
    expect([...clean.train.labels!].every((label) => label === 0 || label === 1)).toBe(true);
  });

  const excel = written(
    ';',
    '\r\n',
    rows.map((row, at) => (at === 0 ? row : row.map((cell) => cell.replace('.', ',')))),
  );
  const title = 'Fruit of 2024;;;\r\n;;;\r\n';
  const utf16 = (text: string) => new Uint8Array(Buffer.from(`\ufeff${text}`, 'utf16le'));
  it.each<[string, string | Uint8Array]>([
    [
      'with semicolons, decimal commas, a title and a byte-order mark, as spreadsheets export it',
      `\ufeff${title}${excel}`,
    ],
    ['that names its separator', `sep=;\r\n${excel}`],
    ['with tabs', written('\t')],
    ['with bars', written('|')],
    ['with the line ends of old Macs', written(',', '\r')],
    ['in UTF-16', utf16(written('\t'))],
    ['packed with gzip', new Uint8Array(gzipSync(written()))],
    [
      'with quotes around each cell',
      written(
        ',',
        '\n',
        rows.map((row) => row.map((cell) => `"${cell}"`)),
      ),
    ],
    ['with spaces around cells', written(' , ')],
    ['with empty lines', written(',', '\n\n')],
    ['with separators behind the last cell', written(',', ',,\n')],
    ['with a line of dashes under the header', written().replace('\n', '\n-,-,-,-\n')],
    ['without an end of its last line', written().trimEnd()],
    ['with thousands separators', written(';').replace(/;(\d)(\d{3});/g, ';$1,$2;')],
    [
      'with a number for each row',
      written()
        .split('\n')
        .map((line, at) => (line ? `${at === 0 ? '' : at - 1},${line}` : ''))
        .join('\n'),
    ],
  ])('%s gives the same data set', async (_, text) => {
    const dataset = await openTable(text);
    expect(samplesOf(dataset, dataset.train)).toEqual(samplesOf(clean, clean.train));
    expect(dataset.digest).toBe(clean.digest);
  });

  it('is read as Windows-1252 with a note if it is not Unicode', async () => {
    const text = written().replaceAll('apple', 'Äpfel');
    const dataset = await openTable(new Uint8Array(Buffer.from(text, 'latin1')));
    expect(dataset.preparation?.outputs).toEqual(['pear', 'Äpfel']);
    expect(dataset.notes).toContainEqual(expect.stringContaining('Windows-1252'));
  });

  it('is read as Windows-1252 if its last byte is its only accent', async () => {
    const dataset = await openTable(new Uint8Array(Buffer.from(written().replace(/\w+\n$/, 'café'), 'latin1')));
    expect(dataset.preparation?.outputs).toContain('café');
  });

  it('is read as Windows-1252 if its first accents happen to be valid UTF-8', async () => {
    const body = written().replace(/.*\n/, '');
    const text = written().replace('apple', 'CAFÉ®') + body.repeat(50) + body.replaceAll('apple', 'Äpfel');
    const dataset = await openTable(new Uint8Array(Buffer.from(text, 'latin1')));
    expect(dataset.preparation?.outputs).toEqual(['CAFÉ®', 'apple', 'pear', 'Äpfel']);
  });

  it('is read as Windows-1252 if its only accents come late', async () => {
    const body = written().replace(/.*\n/, '');
    const text = written() + body.repeat(2 ** 19 / body.length) + body.replaceAll('apple', 'Äpfel');
    const dataset = await openTable(new Uint8Array(Buffer.from(text, 'latin1')));
    expect(dataset.preparation?.outputs).toEqual(['apple', 'pear', 'Äpfel']);
  });

  it('is read as UTF-8 if a character straddles the end of its first 4 MiB', async () => {
    const label = 'é'.repeat(100);
    const bytes = Buffer.from(`id,label\n${`1,${label}\n2,pear\n`.repeat(20_000)}`);
    expect(bytes.subarray(2 ** 22 - 1, 2 ** 22 + 1).toString()).toBe('é');
    expect((await openTable(new Uint8Array(bytes))).preparation?.outputs).toEqual(['pear', label]);
  });

  it('is not read as UTF-16 if an early cell is padded with a zero byte', async () => {
    const dataset = await openTable(`city,a,label\n${'Bern\0,1,apple\nOslo,2,pear\n'.repeat(10)}`);
    expect(dataset.preparation?.outputs).toEqual(['apple', 'pear']);
  });

  it.each([
    [
      'that is UTF-8 but for one early byte',
      Buffer.from(written().replace('apple', '\xff').replace('apple', 'Äpfel').replace('apple', 'Äpfel')),
      'UTF-8',
    ],
    [
      'that is damaged UTF-8',
      Buffer.from(`${written().replaceAll('apple', 'Äpfel')}1.5,\xff,1,apple\n`, 'utf8'),
      'UTF-8',
    ],
    ['in a Chinese code page', Buffer.from(written().replaceAll('apple', '\xb1\x81'), 'latin1'), 'Windows-1252'],
    ['of a workbook', Buffer.from('PK\x03\x04 and so on'), 'workbook'],
  ])('%s is refused', async (_, bytes, problem) => {
    const damaged = Buffer.from(bytes.toString('latin1').replace('\xc3\xbf', '\xff'), 'latin1');
    const { failure } = await failureOf(openTable(new Uint8Array(damaged)), 'DATA_CORRUPT');
    expect(failure).toMatchObject({ problem: expect.stringContaining(problem) });
  });

  it('has numbered columns if it has no header', async () => {
    const dataset = await openTable(written(',', '\n', rows.slice(1)), { target: '4' });
    expect(samplesOf(dataset, dataset.train)).toEqual(samplesOf(clean, clean.train));
    expect(dataset.notes).toContainEqual(expect.stringContaining('no header'));
  });

  it('is checked to its end, whatever the requested number of rows', async () => {
    const limits = { train: 4, test: 1 };
    const dataset = await openTable(written(), limits);
    expect([dataset.train.count, dataset.test.count]).toEqual([4, 1]);
    expect((await failureOf(openTable(`${written()}1,2\n`, limits), 'DATA_CORRUPT')).failure).toMatchObject({
      field: 'line 12',
    });
  });

  it('refuses more samples than it has', async () => {
    const { failure } = await failureOf(openTable(written(), { train: 9 }), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ field: 'data.train', problem: expect.stringContaining('has only 8') });
  });
});

describe('the target column', () => {
  it('is chosen by name, or else is the last column, with a note', async () => {
    expect(clean.notes).toContainEqual(expect.stringContaining('kind as the target because it is the last column'));
    const text = 'y,a\n'.concat(...Array.from({ length: 10 }, (_, at) => `${at % 2},${at * at}\n`));
    const dataset = await openTable(text);
    expect([...dataset.train.labels!, ...dataset.test.labels!].sort()).toEqual([0, 0, 0, 0, 0, 1, 1, 1, 1, 1]);
    expect(dataset.notes?.join()).not.toContain('last column');
  });

  it('is a regression target if it has many distinct numbers', async () => {
    const text = 'a,price\n'.concat(...Array.from({ length: 40 }, (_, at) => `${at % 7},${at * 2.5}\n`));
    const dataset = await openTable(text);
    expect(dataset).toMatchObject({ task: 'regression', outputShape: [1], train: { labels: null } });
    const [{ mean, deviation }] = dataset.preparation!.scale as [{ mean: number; deviation: number }];
    const target = new Float32Array(1);
    dataset.train.readTargets!(3, target, 0);
    expect((target[0]! * deviation + mean) % 2.5).toBeCloseTo(0, 3);
  });

  it('is refused if it does not exist or is constant', async () => {
    const { failure } = await failureOf(openTable(written(), { target: 'taste' }), 'CONFIG_INVALID');
    expect(failure).toMatchObject({
      field: 'data.target',
      hint: expect.stringContaining('weight, color, price, kind'),
    });
    await failureOf(openTable('a,y\n1,5\n2,5\n3,5\n4,5\n5,5\n6,5\n'), 'CONFIG_INVALID');
  });

  it('is refused if its text differs in every row', async () => {
    const text = 'a,name\n'.concat(...Array.from({ length: 10 }, (_, at) => `${at % 3},row ${at}\n`));
    const { failure } = await failureOf(openTable(text), 'CONFIG_INVALID');
    expect(failure).toMatchObject({ field: 'data.target', problem: expect.stringContaining('10 distinct values') });
  });
});

describe('columns', () => {
  it('that carry no information are dropped with a note, and free text with a record', async () => {
    const names = 'id,customer,note,source,empty,a,y\n';
    const text = names.concat(
      ...Array.from(
        { length: 40 },
        (_, at) => `${900 - at * 3},name ${at},"so, ""${at}""",shop,,${at % 5},${at % 2}\n`,
      ),
    );
    const dataset = await openTable(text);
    expect(dataset.sampleShape).toEqual([1]);
    const told = [
      '"id" because it is an ID that is unique',
      '"source" because it is the same',
      '"empty" because it is empty',
    ];
    for (const each of told) expect(dataset.notes).toContainEqual(expect.stringContaining(`dropped column ${each}`));
    expect(dataset.losses!.map(({ reason }) => reason)).toEqual([
      expect.stringContaining('"customer", which has 32 distinct'),
      expect.stringContaining('"note", which has 32 distinct'),
    ]);
  });

  it('with missing values get the mean and an indicator input', async () => {
    const cells = ['1', 'NA', '3', '', '5', 'n/a', '7', '-', '9', '1'];
    const dataset = await openTable('a,y\n'.concat(...cells.map((cell, at) => `${cell},${at % 2}\n`)));
    const samples = [...samplesOf(dataset, dataset.train), ...samplesOf(dataset, dataset.test)];
    expect(samples.filter(([value, isMissing]) => value === 0 && isMissing === 1)).toHaveLength(4);
    expect(samples.filter(([, isMissing]) => isMissing === 0)).toHaveLength(6);
  });

  it('of unambiguous dates become numbers', async () => {
    const days = [3, 13, 23, 4, 14, 24, 5, 15, 25, 6];
    const open = (write: (day: string) => string) =>
      openTable('when,y\n'.concat(...days.map((day, at) => `${write(String(day).padStart(2, '0'))},${at % 2}\n`)));
    const iso = await open((day) => `2024-02-${day}`);
    expect(iso.sampleShape).toEqual([1]);
    for (const other of [
      (day: string) => `${day}/02/2024`,
      (day: string) => `02/${day}/2024`,
      (day: string) => `${day}.2.2024`,
    ]) {
      expect((await open(other)).digest).toBe(iso.digest);
    }
  });
});

describe('an ambiguous cell is refused with its line, its value and the fix', () => {
  const withCells = (cells: readonly string[], separator = ';') =>
    openTable(`a${separator}y\n`.concat(...cells.map((cell, at) => `${cell}${separator}${at % 2}\n`)));
  const some = (cell: string) => Array.from({ length: 10 }, (_, at) => cell.replace('#', String(at)));

  it.each([
    ['a number with a point or thousands', some('1.23#'), 'line 2', '1.230', '1.2300'],
    ['a number with a comma or thousands', some('1,23#'), 'line 2', '1,230', '1,2300'],
    ['a date with day or month first', some('0#/02/2024').slice(1), 'line 2', '01/02/2024', '2024-02-01'],
    [
      'a text among numbers',
      [...Array.from({ length: 40 }, (_, at) => `${at}.5`), 'abc'],
      'line 42',
      'abc',
      'correct it',
    ],
    ['two decimal marks', [...some('1.#5'), '2,5'], 'line 12', '2,5', 'one format'],
  ])('%s', async (_, cells, field, value, hint) => {
    const { failure } = await failureOf(withCells(cells), 'DATA_CORRUPT');
    expect(failure).toMatchObject({
      field,
      problem: expect.stringContaining(value),
      hint: expect.stringContaining(hint),
    });
  });

  it('unless another cell in the file decides the format', async () => {
    const sizes = async (cells: readonly string[]) => (await withCells(cells)).preparation!.input;
    expect(await sizes([...some('1.23#'), '0.5'])).toMatchObject({ columns: [{ mean: expect.closeTo(1.15, 1) }] });
    expect(await sizes([...some('1.23#'), '1.234,5'])).toMatchObject({ columns: [{ mean: expect.closeTo(1234, -1) }] });
  });

  it.each([
    ['a row with too few cells', 'a,b,y\n1,2,0\n3,1\n5,6,0\n1,1,1\n1,2,1\n1,2,1\n', 'line 3'],
    ['a quote that is never closed', 'a,b,y\n1,"2,0\n3,1,1\n5,6,0\n', 'line 2'],
  ])('%s', async (_, text, field) => {
    const { failure } = await failureOf(openTable(text), 'DATA_CORRUPT');
    expect(failure).toMatchObject({ field });
  });
});

describe('two files', () => {
  const part = (from: number, to: number, order = [0, 1, 2, 3]) =>
    written(
      ',',
      '\n',
      [rows[0]!, ...rows.slice(from, to)].map((row) => order.map((at) => row[at]!)),
    );

  it('are for training and testing, with their columns in any order', async () => {
    const dataset = await openTable({ 'fruit_train.csv': part(1, 8), 'fruit_test.csv': part(8, 11, [3, 1, 0, 2]) });
    expect([dataset.train.count, dataset.test.count]).toEqual([7, 3]);
    const same = await openTable({ 'train.csv': part(1, 8), 'test.csv': part(8, 11) });
    expect(samplesOf(dataset, dataset.test)).toEqual(samplesOf(same, same.test));
  });

  it('of a competition have an unlabeled test file, so test rows are held out', async () => {
    const dataset = await openTable({ 'train.csv': written(), 'test.csv': 'weight,color,price\n1.5,red,1\n' });
    expect(dataset.digest).toBe(clean.digest);
    expect(dataset.notes).toContainEqual(
      expect.stringContaining('/data/test.csv because it has no values for the target kind'),
    );
  });
});

describe('integer targets', () => {
  const table = (different: number) =>
    `size,points\n${Array.from({ length: 90 }, (_, at) => `${at}.5,${3 * (at % different)}\n`).join('')}`;

  it('are classes if there are few distinct values, and regression targets otherwise', async () => {
    expect(await openTable(table(6))).toMatchObject({ task: 'classification', outputShape: [6] });
    expect(await openTable(table(30))).toMatchObject({ task: 'regression', outputShape: [1] });
  });

  it('follow the task that the user sets', async () => {
    const points = await openTable(table(6), { task: 'regression' });
    expect(points).toMatchObject({ task: 'regression', outputShape: [1], train: { labels: null } });
    const [{ mean, deviation }] = points.preparation!.scale as [{ mean: number; deviation: number }];
    const [, first] = samplesOf(points, points.train)[0]!;
    expect((first! * deviation + mean) % 3).toBeCloseTo(0, 1);
    expect(await openTable(table(30), { task: 'classification' })).toMatchObject({ outputShape: [30] });
  });
});
