import * as fc from 'fast-check';
import Papa from 'papaparse';
import { expect, test } from 'vitest';
import { cellFormats, parseCell } from '../../../../trainer/data/tables/cells.ts';
import { DelimitedCells } from '../../../../trainer/data/tables/delimited-cells.ts';
import { RowSplitter } from '../../../../trainer/data/tables/row-splitter.ts';

const textOf = (...pieces: string[]) => fc.string({ unit: fc.constantFrom(...pieces), maxLength: 24, size: 'max' });

test('rows, cells and malformed quotes are those of Papa Parse', async () => {
  const texts = textOf('a', 'é', '"', '""', '"a"', ',', ',', ' ', '\t', '\n', '\r', '\r\n');
  const delimiters = fc.record({
    separator: fc.constantFrom(',', ' ', '\t'),
    newline: fc.constantFrom<'\n' | '\r'>('\n', '\r'),
  });
  const property = fc.property(texts, delimiters, fc.boolean(), (text, { separator, newline }, whole) => {
    const { data, errors, meta } = new Papa.Parser({ delimiter: separator, newline }).parse(text, 0, !whole);
    const splitter = new RowSplitter({ separator, newline });
    splitter.split(text, whole);
    expect([splitter.count, splitter.end]).toEqual([data.length, meta.cursor]);
    expect(splitter.badQuote).toEqual(errors.length > 0 ? { row: errors[0].row, index: errors[0].index } : null);
    let lines = 0;
    for (const [row, cells] of (data as string[][]).slice(0, splitter.badQuote?.row).entries()) {
      const last = newline === '\n' ? cells.at(-1)!.replace(/\r$/, '') : cells.at(-1)!;
      expect(splitter.cellsIn(row)).toEqual(cells.with(-1, last));
      expect(splitter.linesAbove[row]).toBe(lines);
      lines += cells.join('').split(newline).length;
    }
  });
  await fc.assert(property, { numRuns: 2000 });
});

test('the key and the number of a cell agree with its text', async () => {
  const cell = fc.oneof(
    textOf('0', '1', '9', '12345', '.', ',', '-', ' ', 'e'),
    fc.double().map(String),
    fc.constantFrom('-0', '9007199254740993', '0.1234567890123456', 'a""b', '"a""b"', '"7"'),
  );
  const property = fc.property(fc.array(cell, { minLength: 1 }), fc.constantFrom(...cellFormats), (texts, format) => {
    const splitter = new RowSplitter({ separator: ';', newline: '\n' });
    splitter.split(`${texts.join(';\n')};\n`, false);
    const cells = new DelimitedCells(splitter, 0);
    const numbers = new Float64Array(texts.length);
    cells.readNumbers(Uint32Array.from(texts.keys()), format, numbers);
    for (const [row, number] of numbers.entries()) {
      expect(String(cells.keyAt(row))).toBe(cells.textAt(row));
      if (!Number.isNaN(number)) expect(number).toBe(parseCell(cells.textAt(row).trim(), format));
    }
  });
  await fc.assert(property, { numRuns: 500 });
});

test('ordinary numbers are read without their texts', () => {
  const splitter = new RowSplitter({ separator: ';', newline: '\n' });
  splitter.split('-0,25\r\n 12\r\n"3,5"\r\n', false);
  const numbers = new Float64Array(3);
  new DelimitedCells(splitter, 0).readNumbers(Uint32Array.of(0, 1, 2), { kind: 'number', decimal: ',' }, numbers);
  expect([...numbers]).toEqual([-0.25, 12, 3.5]);
});
