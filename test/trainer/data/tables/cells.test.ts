import { describe, expect, it } from 'vitest';
import { isMissing, isMissingNumber, parseCell } from '../../../../trainer/data/tables/cells.ts';

const point = (text: string) => parseCell(text, { kind: 'number', decimal: '.' });
const comma = (text: string) => parseCell(text, { kind: 'number', decimal: ',' });
const date = (text: string, dayFirst = true) => parseCell(text, { kind: 'date', dayFirst });

describe('a cell as a number', () => {
  it.each([
    ['12', 12, 12],
    ['-1.5', -1.5, Number.NaN],
    ['-1,5', Number.NaN, -1.5],
    ['1.234', 1.234, 1234],
    ['1,234', 1234, 1.234],
    ['0.123', 0.123, Number.NaN],
    ['1,234.5', 1234.5, Number.NaN],
    ['1.234.567,5', Number.NaN, 1234567.5],
    ['1 234 567', 1234567, 1234567],
    ["1'234.5", 1234.5, Number.NaN],
    ['12,34,567', 1234567, Number.NaN],
    ['1e-3', 0.001, 0.001],
    ['.5', 0.5, Number.NaN],
    ['+3', 3, 3],
    ['−3', -3, -3],
    ['12.5 %', 0.125, Number.NaN],
    ['$1,200.50', 1200.5, Number.NaN],
    ['3,50 €', Number.NaN, 3.5],
    ['(1,200)', -1200, -1.2],
  ])('%s is %d with a decimal point and %d with a comma', (text, withPoint, withComma) => {
    expect([point(text), comma(text)]).toEqual([withPoint, withComma]);
  });

  it.each(['', 'a', '0x10', '1-2', '1.2.3', '12a', '--3', '1,2,3', '(3', 'Infinity', '1 2', '.', '%'])(
    '%j is none',
    (text) => {
      expect([point(text), comma(text)]).toEqual([Number.NaN, Number.NaN]);
    },
  );
});

describe('a cell as a date', () => {
  it.each([
    ['1970-01-02', 1],
    ['1970/1/2', 1],
    ['2.1.1970', 1],
    ['1970-01-02 12:00', 1.5],
    ['1970-01-02T06:00:00Z', 1.25],
    ['1970-01-02T06:00:00.000+06:00', 1],
    ['2/1/1970 6:00 PM', 1.75],
  ])('%s is day %d', (text, day) => expect(date(text)).toBeCloseTo(day, 9));

  it('uses the given order of day and month', () => {
    expect([date('2/1/1970'), date('2/1/1970', false)]).toEqual([1, 31]);
  });

  it.each(['31.2.2024', '13/13/2024', '2024', '1970-1', '24-01-02'])('%s is none', (text) => {
    expect([date(text), date(text, false)]).toEqual([Number.NaN, Number.NaN]);
  });
});

it('recognizes missing values, with extra placeholders in numeric columns', () => {
  const both = ['', 'NA', 'n/a', '#N/A', 'NaN', 'null', 'NULL', '?', '#DIV/0!'];
  expect(both.filter((text) => !isMissing(text) || !isMissingNumber(text))).toEqual([]);
  const amongNumbers = ['-', 'none', '.', 'unknown'];
  expect(amongNumbers.filter((text) => isMissing(text) || !isMissingNumber(text))).toEqual([]);
  expect(['0', 'no', 'a'].filter(isMissingNumber)).toEqual([]);
});
