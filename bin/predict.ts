import { Command, Option } from 'commander';
import { openContainer } from '../peer/machine/container-file.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import type { Container } from '../src/formats/mur/container.ts';
import type { PredictedRow, Prediction, PredictionScore } from '../src/inference/answer.ts';
import { formatCount, formatScore, formatShare } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { metricsText, printRemarks } from './score-text.ts';

export const predictCommand = new Command('predict')
  .description('ask a trained network about new data')
  .argument('<file.mur>', 'a trained network, as peers write it')
  .argument(
    '<path>',
    'a picture, a table, an array or a text of the kind that it learned from, or a folder of such files',
  )
  .option('--json', 'print what it says as JSON')
  .addOption(
    new Option('--csv', "print CSV: one row per input row, with its ID and every class's probability").conflicts(
      'json',
    ),
  )
  .action(async (file: string, path: string, flags: { json?: boolean; csv?: boolean }) => {
    const container = await openContainer(file);
    setTensorFlowEnvironment();
    // Only here is TensorFlow.js wanted; other commands start without it.
    const { predict } = await import('../src/inference/predict.ts');
    const printer = flags.csv ? await csvPrinter(container) : flags.json ? jsonPrinter() : textPrinter(container);
    printer.end(await predict(container, path, tensorflowFolder(), printer.row));
  });

/** Prints predictions as they come, because there may be millions. */
interface Printer {
  row(row: PredictedRow): void;
  end(score: PredictionScore): void;
}

function textPrinter({ usage }: Container): Printer {
  return {
    row({ prediction }) {
      if (prediction !== null) process.stdout.write(`${printable(lineOf(prediction))}\n`);
    },
    end(score) {
      printRemarks(score);
      if (score.scored > 0) process.stdout.write(`\n${scoreLine(score, usage?.task)}\n`);
    },
  };
}

function jsonPrinter(): Printer {
  const opening = '{"predictions":[';
  let count = 0;
  return {
    row({ prediction }) {
      if (prediction !== null) process.stdout.write(`${count++ === 0 ? opening : ','}${JSON.stringify(prediction)}`);
    },
    end(score) {
      printRemarks({ notes: [], warnings: score.warnings });
      process.stdout.write(`${count === 0 ? opening : ''}],${JSON.stringify(score).slice(1)}\n`);
    },
  };
}

/** Standard output gets only the table. The score goes to standard error. */
async function csvPrinter(container: Container): Promise<Printer> {
  const { csvLayout, csvRecord } = await import('../src/inference/csv.ts');
  const layout = csvLayout(container);
  const print = (cells: readonly string[]) => {
    const record = csvRecord(cells);
    // A file keeps line feeds and tabs inside quoted cells, so that IDs still match the input.
    process.stdout.write(`${process.stdout.isTTY ? printable(record) : record}\n`);
  };
  let count = 0;
  return {
    row(row) {
      if (count++ === 0) print(layout.header(row.idName));
      print(layout.cells(row));
    },
    end(score) {
      printRemarks(score);
      if (score.scored > 0) process.stderr.write(`murmur: ${scoreLine(score, container.usage?.task)}\n`);
    },
  };
}

/** Name, what the network says, how certain it is, and what is right where that is something else. */
function lineOf(prediction: Prediction): string {
  const { name } = prediction;
  if ('class' in prediction) {
    const { class: said, certainty, right = said } = prediction;
    return [name, said, formatShare(certainty), ...(right === said ? [] : [`is ${right}`])].join('  ');
  }
  if ('labels' in prediction) {
    const said = Object.entries(prediction.labels).map(([label, certainty]) => `${label} ${formatShare(certainty)}`);
    const labels = Object.keys(prediction.labels).join(', ');
    const right = prediction.right?.join(', ') ?? labels;
    return [name, said.join(', ') || 'none', ...(right === labels ? [] : [`is ${right || 'none'}`])].join('  ');
  }
  if ('values' in prediction) {
    const said = Object.entries(prediction.values).map(([column, value]) => `${column} ${formatNumber(value)}`);
    const right = Object.values(prediction.right ?? {}).map(formatNumber);
    return [name, said.join(', '), ...(right.length > 0 ? [`is ${right.join(', ')}`] : [])].join('  ');
  }
  const { next, certainty, loss } = prediction;
  const known = loss === null ? [] : [`loss ${formatScore(loss, 'loss')}`];
  return [name, `then ${JSON.stringify(next)}`, formatShare(certainty), ...known].join('  ');
}

/** Six digits: what float32 holds. */
function formatNumber(value: number): string {
  return String(Number(value.toPrecision(6)));
}

function scoreLine(score: PredictionScore, task = 'classification'): string {
  const { accuracy, scored } = score;
  if (task === 'classification' && accuracy !== undefined) {
    return `${formatShare(accuracy)} of ${formatCount(scored)} are recognized`;
  }
  return `${metricsText(score)} on ${formatCount(scored)} ${task === 'next-token' ? 'tokens' : 'samples'}`;
}
