import { configError } from '../../../src/support/errors.ts';
import { formatList, formatQuantity } from '../../../src/support/format.ts';
import { type DataLoss, requireSmallLosses } from '../data-loss.ts';
import { rowsWhere } from '../sampling/row-numbers.ts';
import { isMissingNumber } from './cells.ts';
import type { FilePart } from './labeled-rows.ts';
import { classFinder, type Target, targetReader } from './table-target.ts';
import { quoted } from './wording.ts';

/** Returns what a file loses, with the rows whose target is not a number. Throws DATA_MISSING if it is too much. */
export function lossesOf({ table, column, rows, labeled, losses }: FilePart, target: Target): DataLoss[] {
  const valueIn = targetReader(table, column, target);
  const skipped = rowsWhere(rows, (row) => Number.isNaN(valueIn(row)));
  const unparsed = {
    count: skipped.length,
    total: rows.length === labeled ? (losses[0]?.total ?? labeled) : rows.length,
    unit: 'row',
    reason: `whose target ${column.name} is not a number`,
    files: skipped.length > 0 ? [`${table.file}, ${column.placeOf(skipped[0]!)}`] : [],
    hint: 'correct or delete those rows, or set the target to "category" in data.columns if it holds classes',
  };
  const ofRows = [...losses.filter(({ unit }) => unit === 'row'), unparsed];
  return [...requireSmallLosses(table.file, ofRows), ...losses.filter(({ unit }) => unit !== 'row')];
}

/** Throws CONFIG_INVALID if the rows that `data.train` or held-out subjects leave lack a class of the file. */
export function requireAllClasses(part: FilePart, target: Target, isLimited: boolean): void {
  const { table, column, rows, targets, subjectColumn } = part;
  if (target.classes === null || targets.size === 0) return;
  const taken = new Set(Array.from(rows, targetReader(table, column, target)));
  taken.delete(Number.NaN);
  const classOf = classFinder(table, column, target.classes);
  // Among classes that are numbers, a word such as "unknown" marks a missing value.
  const areNumbers = target.classes.every((name) => Number.isInteger(Number(name)));
  const lost = [...targets].filter((text) => !taken.has(classOf(text)) && !(areNumbers && isMissingNumber(text)));
  if (lost.length === 0) return;
  const classes = `${lost.length === 1 ? 'class' : 'classes'} ${formatList(lost.map((text) => quoted(text)))}`;
  if (!isLimited) {
    const problem = `holding out a fifth of ${quoted(subjectColumn!)} in ${table.file} would leave no training rows for the ${classes}`;
    const hint = 'add a test file, or set that column to "category" in data.columns if the model is for known subjects';
    throw configError('data.path', problem, hint);
  }
  const problem = `a sample of ${formatQuantity(rows.length, 'row')} from ${table.file} would lose the ${classes}`;
  const hint = 'raise data.train, or set it to null to use all rows';
  throw configError('data.train', problem, hint);
}
