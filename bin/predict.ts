import { Command, Option } from 'commander';
import { openModel } from '../api/open-model.ts';
import { formatPercent, formatQuantity, formatScore } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import type { PredictedRow, Prediction, PredictionScore } from '../trainer/inference/prediction.ts';
import type { SavedModel } from '../trainer/inference/saved-model.ts';
import { BufferedOutput } from './buffered-output.ts';
import { metricsText, printNotice, printRemarks } from './output.ts';

export const predictCommand = new Command('predict')
  .description('run inference on new data with a trained model')
  .argument('<file.mur>', 'model file')
  .argument('<path>', 'an image, table, array or text file of the kind used in training, or a folder of such files')
  .option('--json', 'print the predictions as JSON')
  .addOption(
    new Option('--csv', "print CSV: one row per input row, with its ID and every class's probability").conflicts(
      'json',
    ),
  )
  .action(async (file: string, path: string, flags: { json?: boolean; csv?: boolean }) => {
    const model = await openModel(file, { onWarning: printNotice });
    const { saved } = model;
    using output = new BufferedOutput(process.stdout);
    const printer = flags.csv
      ? await csvPrinter(saved, output)
      : flags.json
        ? jsonPrinter(output)
        : textPrinter(saved, output);
    const score = await model.predictEach(path, printer.row);
    // Remarks on standard error follow the rows.
    output.flush();
    printer.end(score);
  });

/** Prints predictions as they come, because there may be millions. */
interface Printer {
  row(row: PredictedRow): void;
  end(score: PredictionScore): void;
}

function textPrinter({ usage }: SavedModel, output: BufferedOutput): Printer {
  return {
    row({ prediction }) {
      if (prediction !== null) output.write(`${printable(lineOf(prediction))}\n`);
    },
    end(score) {
      printRemarks(score);
      if (score.scored > 0) output.write(`\n${scoreLine(score, usage?.task)}\n`);
    },
  };
}

function jsonPrinter(output: BufferedOutput): Printer {
  const opening = '{"predictions":[';
  let count = 0;
  return {
    row({ prediction }) {
      if (prediction !== null) output.write(`${count++ === 0 ? opening : ','}${JSON.stringify(prediction)}`);
    },
    end(score) {
      printRemarks({ notes: [], warnings: score.warnings });
      output.write(`${count === 0 ? opening : ''}],${JSON.stringify(score).slice(1)}\n`);
    },
  };
}

/** Standard output gets only the table. The score goes to standard error. */
async function csvPrinter(saved: SavedModel, output: BufferedOutput): Promise<Printer> {
  const { csvLayout, csvRecord } = await import('../trainer/inference/csv.ts');
  const layout = csvLayout(saved);
  const print = (cells: readonly string[]) => {
    const record = csvRecord(cells);
    // A file keeps line feeds and tabs inside quoted cells, so that IDs still match the input.
    output.write(`${process.stdout.isTTY ? printable(record) : record}\n`);
  };
  let count = 0;
  return {
    row(row) {
      if (count++ === 0) print(layout.header(row.idName));
      print(layout.cells(row));
    },
    end(score) {
      printRemarks(score);
      if (score.scored > 0) process.stderr.write(`murmur: ${scoreLine(score, saved.usage?.task)}\n`);
    },
  };
}

/** Formats a sample's name, the prediction, its probability, and the true target if it differs. */
function lineOf(prediction: Prediction): string {
  const { name } = prediction;
  if ('class' in prediction) {
    const { class: predicted, certainty, right = predicted } = prediction;
    return [name, predicted, formatPercent(certainty), ...(right === predicted ? [] : [`expected ${right}`])].join(
      '  ',
    );
  }
  if ('labels' in prediction) {
    const predicted = Object.entries(prediction.labels).map(
      ([label, certainty]) => `${label} ${formatPercent(certainty)}`,
    );
    const labels = Object.keys(prediction.labels).join(', ');
    const right = prediction.right?.join(', ') ?? labels;
    return [name, predicted.join(', ') || 'none', ...(right === labels ? [] : [`expected ${right || 'none'}`])].join(
      '  ',
    );
  }
  if ('values' in prediction) {
    const predicted = Object.entries(prediction.values).map(([column, value]) => `${column} ${formatNumber(value)}`);
    const right = Object.values(prediction.right ?? {}).map(formatNumber);
    return [name, predicted.join(', '), ...(right.length > 0 ? [`expected ${right.join(', ')}`] : [])].join('  ');
  }
  const { next, certainty, loss } = prediction;
  const known = loss === null ? [] : [`loss ${formatScore(loss, 'loss')}`];
  return [name, `next ${JSON.stringify(next)}`, formatPercent(certainty), ...known].join('  ');
}

/** Rounds to six significant digits, the precision of float32. */
function formatNumber(value: number): string {
  return String(Number(value.toPrecision(6)));
}

function scoreLine(score: PredictionScore, task = 'classification'): string {
  const { accuracy, scored } = score;
  if (task === 'classification' && accuracy !== undefined) {
    return `accuracy ${formatPercent(accuracy)} on ${formatQuantity(scored, 'sample')}`;
  }
  return `${metricsText(score)} on ${formatQuantity(scored, task === 'next-token' ? 'token' : 'sample')}`;
}
