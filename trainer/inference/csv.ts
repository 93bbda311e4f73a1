import Papa from 'papaparse';
import type { Container } from '../formats/mur/container.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { usageOf } from '../formats/mur/usage-of.ts';
import { elementCount } from '../models/layers/layer.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { labelProbability, type PredictedRow, topClass } from './prediction.ts';

/** Matches text that a spreadsheet would run as a formula. Negative numbers do not match. */
const FORMULA = /^(?!-(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$)([\t\r]|\s*[=+\-@＝＋－＠])/i;
/** Spreadsheets in some locales split cells at these characters too. */
const OTHER_SEPARATORS = /[;\t]/;
/** Matches words and numbers, which need neither quotes nor an apostrophe. */
const PLAIN = /^(\w[\w./+-]*|-\d+(\.\d+)?(e[+-]\d+)?)$/;
/** The number of significant digits to print, which matches the precision of float32. */
const DIGITS = 7;

/** Converts predictions to the cells of a CSV file. */
export interface CsvLayout {
  header(idName: string): string[];
  /** A sample without a prediction has its ID and empty cells. */
  cells(row: PredictedRow): string[];
}

export function csvLayout(container: Pick<Container, 'model' | 'usage'>): CsvLayout {
  const { task, preparation } = usageOf(container);
  const width = elementCount(modelSpecOf(container.model.topology).outputShape);
  const outputCount = task === 'classification' ? Math.max(2, width) : width;
  const columns = columnsOf(task, (output) => preparation.outputs?.[output] ?? `${output}`, outputCount);
  return {
    header: (idName) => [idName, ...columns],
    cells: (row) => [row.id, ...(predictedCells(row) ?? columns.map(() => ''))],
  };
}

/**
 * Formats one CSV record. Text that looks like a formula gets a leading apostrophe, so that a spreadsheet treats it as
 * text.
 */
export function csvRecord(cells: readonly string[]): string {
  if (cells.every((cell) => PLAIN.test(cell))) return cells.join(',');
  return Papa.unparse([cells], { escapeFormulae: FORMULA, quotes: (cell) => OTHER_SEPARATORS.test(cell) });
}

function columnsOf(task: Usage['task'], nameOf: (output: number) => string, outputCount: number): string[] {
  if (task === 'next-token') return ['prediction', 'probability', 'loss'];
  const perOutput = (prefix: string) => Array.from({ length: outputCount }, (_, at) => `${prefix}_${nameOf(at)}`);
  if (task === 'regression') return outputCount === 1 ? ['prediction'] : perOutput('prediction');
  return ['prediction', ...perOutput('probability')];
}

function predictedCells({ prediction, outputs }: PredictedRow): string[] | null {
  if (prediction === null) return null;
  if ('values' in prediction) return Object.values(prediction.values).map(numberCell);
  if ('next' in prediction) {
    const { next, certainty, loss } = prediction;
    return [next, numberCell(certainty), loss === null ? '' : numberCell(loss)];
  }
  if ('labels' in prediction) {
    const probabilities = Array.from(outputs, labelProbability);
    return [Object.keys(prediction.labels).join('|'), ...probabilities.map(numberCell)];
  }
  const { place, certainty } = topClass(outputs);
  return [
    prediction.class,
    ...Array.from(outputs, (logit) => numberCell(certainty * Math.exp(logit - outputs[place]!))),
  ];
}

function numberCell(value: number): string {
  return String(Number(value.toPrecision(DIGITS)));
}
