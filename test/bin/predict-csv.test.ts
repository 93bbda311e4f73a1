/** @module-tag slow */
import { mkdir } from 'node:fs/promises';
import { encode } from 'fast-png';
import Papa from 'papaparse';
import { beforeAll, describe, expect, test } from 'vitest';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { imagePreparation } from '../../trainer/data/images/normalization.ts';
import { encodeContainer } from '../../trainer/formats/mur/encode-container.ts';
import type { Usage } from '../../trainer/formats/mur/usage.ts';
import { csvRecord } from '../../trainer/inference/csv.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { writeImages } from '../support/image-folder.ts';
import { murmurInProcess } from './in-process.ts';

const workplace = new Workplace();
const murmur = (...args: string[]) => murmurInProcess(args, workplace.folder);
const rowsOf = (csv: string) => Papa.parse<string[]>(csv.trimEnd(), { delimiter: ',' }).data;
const sigmoid = (logit: number) => 1 / (1 + Math.exp(-logit));
const near = (value: number) => expect.closeTo(value, 5);

/** Writes a linear model without a bias. `kernel` has a row for each input. */
function writeModel(name: string, usage: Usage, kernel: readonly (readonly number[])[]): Promise<string> {
  const units = kernel[0]!.length;
  const layers = [{ class_name: 'Dense', config: { units, batch_input_shape: [null, kernel.length] } }];
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
  const tensors = [Float32Array.from(kernel.flat()), new Float32Array(units)];
  return workplace.write(
    name,
    encodeContainer({ model: { name, topology }, fingerprint: '0'.repeat(16), tensors, usage }),
  );
}

function npy(shape: readonly number[], values: readonly number[]): Uint8Array {
  const header = `${`{'descr': '<f4', 'fortran_order': False, 'shape': (${shape.join(', ')},), }`.padEnd(117)}\n`;
  const data = new Uint8Array(Float32Array.from(values).buffer);
  return Buffer.concat([Buffer.from(`\x93NUMPY\x01\x00\x76\x00${header}`, 'latin1'), data]);
}

beforeAll(async () => {
  const age = { kind: 'number', name: 'age', mean: 10, deviation: 2, missing: false } as const;
  const plan = { kind: 'category' as const, name: 'plan', values: ['Basic', 'Pro'], missing: false };
  const table = (target: string) => ({ kind: 'table' as const, columns: [age, plan], target });
  const churn = { input: table('churn'), outputs: ['=no', 'yes'], scale: [] };
  await writeModel('churn.mur', { task: 'classification', preparation: churn }, [
    [0, 1],
    [0, 0],
    [0, 0],
  ]);
  const scale = [{ mean: 0, deviation: 100 }];
  const price = { input: table('price'), outputs: ['price'], scale };
  await writeModel('price.mur', { task: 'regression', preparation: price }, [[1], [0], [0]]);
  const input = { kind: 'numbers' as const, shape: [2], mean: [10, 0], deviation: [2, 1] };
  const identity = [
    [1, 0],
    [0, 1],
  ];
  await writeModel('labels.mur', { task: 'labels', preparation: { input, outputs: ['a', 'b'] } }, identity);
  const pair = { input, outputs: null, scale: [...scale, ...scale] };
  await writeModel('pair.mur', { task: 'regression', preparation: pair }, identity);
  const preparation = imagePreparation([2, 2], ['dark', 'light']);
  await writeModel('pixels.mur', { task: 'classification', preparation }, [
    [0, 1],
    [0, 1],
    [0, 1],
    [0, 1],
  ]);
});

describe('predict --csv', () => {
  test('writes one row for each input row, with its ID and every probability', async () => {
    await workplace.write('new.csv', 'plan,customer_id,age\nPro,007,14\n,,\n,C-3,\nBasic,"@a,""b""",8\n');
    const { stdout, status } = await murmur('predict', 'churn.mur', 'new.csv', '--csv');
    const [header, first, blank, idOnly, last, ...rest] = rowsOf(stdout);
    expect([status, rest]).toEqual([0, []]);
    expect(header).toEqual(['customer_id', 'prediction', 'probability_=no', 'probability_yes']);
    expect([first!.slice(0, 2), first!.slice(2).map(Number)]).toEqual([
      ['007', 'yes'],
      [near(sigmoid(-2)), near(sigmoid(2))],
    ]);
    expect([blank, idOnly]).toEqual([
      ['', '', '', ''],
      ['C-3', '', '', ''],
    ]);
    expect(last!.slice(0, 2)).toEqual([`'@a,"b"`, "'=no"]);
  });

  test.each([
    ['the row number', 'a.csv', 'age,plan\n8,Pro\n,\n11,Pro\n', 'row,prediction\n1,-100\n2,\n3,50\n'],
    ["pandas' index", 'b.csv', ',age,plan\n41,8,Pro\n7,11,Pro\n', 'index,prediction\n41,-100\n7,50\n'],
    [
      'the unique ID',
      'c.csv',
      'shop_id,OrderID,age,plan\n1,5,8,Pro\n1,6,11,Pro\n',
      'OrderID,prediction\n5,-100\n6,50\n',
    ],
    ['a JSON key', 'd.jsonl', '{"id":"x","age":8,"plan":"Pro"}\n{}\n', 'id,prediction\nx,-100\n,\n'],
  ])('identifies rows by %s, and writes numbers in their own units', async (_, name, content, expected) => {
    await workplace.write(name, content);
    expect((await murmur('predict', 'price.mur', name, '--csv')).stdout).toBe(expected);
  });

  test('writes a column for each label and for each target', async () => {
    await workplace.write('new.npy', npy([2, 2], [12, 2, 8, -1]));
    const labels = rowsOf((await murmur('predict', 'labels.mur', 'new.npy', '--csv')).stdout);
    expect(labels.map((row) => row[1])).toEqual(['prediction', 'a|b', '']);
    expect(labels[1]!.slice(2).map(Number)).toEqual([near(sigmoid(1)), near(sigmoid(2))]);
    const { stdout } = await murmur('predict', 'pair.mur', 'new.npy', '--csv');
    expect(stdout).toBe('row,prediction_0,prediction_1\n1,100,200\n2,-100,-100\n');
  });

  test('keeps the row of a broken image, and of a blank row of pixels', async () => {
    await mkdir(workplace.path('images'));
    await workplace.write('images/-broken.png', 'not an image');
    const header = 'prediction,probability_dark,probability_light';
    expect((await murmur('predict', 'pixels.mur', 'images', '--csv')).stdout).toBe(
      `file,${header}\n"'-broken.png",,,\n`,
    );
    await workplace.write('pixels.csv', 'ImageId,p0,p1,p2,p3\n5,255,255,255,255\n,,,,\n7,255,255,255,0\n');
    const rows = rowsOf((await murmur('predict', 'pixels.mur', 'pixels.csv', '--csv')).stdout);
    expect(rows.map((row) => row.slice(0, 2).join())).toEqual(['ImageId,prediction', '5,light', ',', '7,light']);
  });

  test('reads the images of a table, with or without a label', async () => {
    const image = (level: number) => encode({ width: 2, height: 2, channels: 1, data: new Uint8Array(4).fill(level) });
    await workplace.write('white.png', image(255));
    await workplace.write('black.png', image(0));
    const rows = [{ file_name: 'white.png', label: 'light' }, { file_name: 'gone.png' }, { file_name: 'black.png' }];
    await workplace.write('metadata.jsonl', rows.map((row) => JSON.stringify(row)).join('\n'));
    const { stdout, stderr } = await murmur('predict', 'pixels.mur', 'metadata.jsonl', '--csv');
    expect(rowsOf(stdout).map((row) => row.slice(0, 2).join())).toEqual([
      'file_name,prediction',
      'white.png,light',
      'gone.png,',
      'black.png,dark',
    ]);
    expect(stderr).toContain('accuracy 100.00 % on 1 sample\n');
    const evaluation = await murmur('evaluate', 'pixels.mur', '--data', 'metadata.jsonl', '--json');
    expect(JSON.parse(evaluation.stdout)).toMatchObject({ accuracy: 1, samples: 1 });
  });

  test.each(['=1+1', '+1+1', '-1+1', '-', '@SUM(A1)', '\tx', '\rx', ' =1', '=a\nb', '-1\n=2'])(
    'keeps %j as text',
    (cell) => {
      expect(csvRecord([cell])).toBe(`"'${cell}"`);
    },
  );

  test('leaves negative numbers alone, and quotes other separators', () => {
    expect(csvRecord(['-1', '-0.5', '-1.5e-7', 'a-b', 'a;=1'])).toBe('-1,-0.5,-1.5e-7,a-b,"a;=1"');
  });
});

describe('predict', () => {
  test('counts blank rows, and warns of values that do not fit with the column and a count', async () => {
    await workplace.write('odd.csv', 'age,plan\n10,Enterprise\n,\n45000,Pro\n45001,Pro\n');
    const { stdout, stderr } = await murmur('predict', 'churn.mur', 'odd.csv');
    expect(stdout.match(/^\d+/gm)).toEqual(['1', '3', '4']);
    expect(stderr).toMatch(/^murmur: warning: odd.csv: .*age.*\b2 of 3\b/m);
    expect(stderr).toMatch(/^murmur: warning: odd.csv: .*plan.*\b1 of 3\b/m);
    const { warnings } = JSON.parse((await murmur('predict', 'churn.mur', 'odd.csv', '--json')).stdout);
    expect(warnings).toHaveLength(2);
  });

  test('warns of array values that do not fit', async () => {
    await workplace.write('odd.npy', npy([2, 2], [900, 0, 10, Number.NaN]));
    const { stderr } = await murmur('predict', 'pair.mur', 'odd.npy');
    expect(stderr).toMatch(
      /column 1: 1 of 2 values are more than 10 standard deviations.*\n.*column 2: 1 of 2 values are NaN/,
    );
  });
});

describe('evaluate', () => {
  const evaluate = (model: string, data: string, ...flags: string[]) =>
    murmur('evaluate', model, '--data', data, ...flags);

  test("scores a table with the model's own scaling, in the target's units", async () => {
    await workplace.write('prices.csv', 'age,plan,price\n12,Pro,130\n14,Pro,190\n16,Pro,\n');
    const { stdout } = await evaluate('price.mur', 'prices.csv', '--json');
    expect(JSON.parse(stdout)).toMatchObject({
      error: expect.closeTo(20, 3),
      loss: near(0.05),
      samples: 2,
      data: 'table',
    });
    expect((await evaluate('price.mur', 'prices.csv')).stdout).toMatch(/error 20\.0 on 2 samples.*\n.*units of price/);
  });

  test('scores all shards of the test split in a folder', async () => {
    await mkdir(workplace.path('splits'));
    const row = (age: number, churn: string) => `${JSON.stringify({ age, plan: 'Pro', churn })}\n`;
    await workplace.write('splits/train.jsonl', row(12, '=no'));
    await workplace.write('splits/test-00000-of-00002.jsonl', row(12, 'yes') + row(8, '=no'));
    await workplace.write('splits/test-00001-of-00002.jsonl', row(12, 'yes') + row(8, 'yes'));
    expect(JSON.parse((await evaluate('churn.mur', 'splits', '--json')).stdout)).toMatchObject({
      accuracy: 0.75,
      samples: 4,
    });
  });

  test.each(['arrays', 'arrays/x_test.npy'])('scores %s by the targets beside the samples', async (path) => {
    await mkdir(workplace.path('arrays'), { recursive: true });
    for (const part of ['train', 'test']) {
      await workplace.write(`arrays/x_${part}.npy`, npy([2, 2], [12, 2, 8, -1]));
      await workplace.write(`arrays/y_${part}.npy`, npy([2, 2], part === 'test' ? [110, 210, -90, -90] : [0, 0, 0, 0]));
    }
    const { stdout } = await evaluate('pair.mur', path, '--json');
    expect(JSON.parse(stdout)).toMatchObject({ error: expect.closeTo(10, 3), samples: 2, data: 'arrays' });
  });

  test('warns where a folder of images is decoded differently from the training data', async () => {
    const base = imagePreparation([28, 28], [...'0123456789']);
    const preparation = { ...base, input: { ...base.input, bitDepth: 10 } };
    await writeModel('deep.mur', { task: 'classification', preparation }, Array(784).fill(Array(10).fill(0)));
    await writeImages(workplace.path('png'), digitsDataset({ seed: 1, train: 60, test: 60 }));
    expect((await evaluate('deep.mur', 'png')).stderr).toContain('another bit depth or background');
  });

  test('names the target column that a table lacks', async () => {
    await workplace.write('unlabeled.csv', 'age,plan\n12,Pro\n');
    expect(await evaluate('price.mur', 'unlabeled.csv')).toMatchObject({
      status: 2,
      stderr: expect.stringContaining('pass a table with values in the column price'),
    });
  });
});
