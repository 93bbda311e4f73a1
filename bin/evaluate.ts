import { Command } from 'commander';
import { openContainer } from '../peer/machine/container-file.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import type { Dataset } from '../src/data/dataset.ts';
import { findImageColumn } from '../src/data/images/image-metadata.ts';
import { openRecords } from '../src/data/records/open-records.ts';
import type { Container } from '../src/formats/mur/container.ts';
import type { Usage } from '../src/formats/mur/usage.ts';
import { storedDataKind } from '../src/former-names.ts';
import type { ContainerScore } from '../src/inference/evaluate.ts';
import { usageOf } from '../src/inference/usage-of.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { formatCount, formatShare, listed } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import type { TaskName } from '../src/tasks/task.ts';
import { dataOption, type JudgingFlags, judgeComponents, seedOption } from './judging.ts';
import { metricsText, printRemarks } from './score-text.ts';

interface EvaluateFlags extends JudgingFlags {
  json?: boolean;
}

interface Evaluation extends ContainerScore {
  readonly task: TaskName;
  /** The kind of data. */
  readonly data: string;
  readonly warnings?: readonly string[];
}

export const evaluateCommand = new Command('evaluate')
  .description("score a replica's file on a whole test set")
  .argument('<file.mur>', 'what a peer ships')
  .addOption(dataOption)
  .addOption(seedOption)
  .option('--json', 'print the score as JSON')
  .action(async (file: string, flags: EvaluateFlags) => {
    const container = await openContainer(file);
    const { task, ...score } = await evaluate(container, flags);
    const lines = flags.json ? [JSON.stringify(score)] : linesOf({ task, ...score }, container.usage).map(printable);
    process.stdout.write(`${lines.join('\n')}\n`);
  });

/** Tables, arrays of numbers and single tables of images are scored row by row. Other data sets bring their own test split. */
async function evaluate(container: Container, flags: JudgingFlags): Promise<Evaluation> {
  const usage = usageOf(container);
  const { kind } = usage.preparation.input;
  const isTabular = container.usage !== undefined && (kind === 'table' || kind === 'numbers');
  const isByRow = isTabular || (kind === 'pictures' && (await hasImageColumn(flags.data)));
  return isByRow ? evaluatePrepared(container, usage, flags.data) : evaluateTestSet(container, flags);
}

/** Whether the path is a Parquet or JSON Lines file of images. */
async function hasImageColumn(path: string): Promise<boolean> {
  const file = await nodeDisk.open(path);
  const records = file && (await openRecords(file));
  return records !== null && findImageColumn(records) !== undefined;
}

async function evaluateTestSet(container: Container, flags: JudgingFlags): Promise<Evaluation> {
  const components = await judgeComponents(flags);
  // Only here is TensorFlow.js wanted; other commands start without it.
  const { scoreContainer } = await import('../src/inference/evaluate.ts');
  const { name, task } = components.dataset;
  const score = await scoreContainer(container, components);
  const warnings = [...(components.dataset.warnings ?? []), ...decodingWarnings(container.usage, components.dataset)];
  printRemarks({ notes: [], warnings });
  return { ...score, data: storedDataKind(name), task, ...(warnings.length > 0 && { warnings }) };
}

/** A data set of images chooses its own bit depth and background, which may not be those of the model. */
function decodingWarnings(usage: Usage | undefined, { preparation }: Dataset): string[] {
  const trained = usage?.preparation.input;
  const given = preparation?.input;
  if (trained?.kind !== 'pictures' || given?.kind !== 'pictures') return [];
  if (trained.bitDepth === given.bitDepth && trained.background === given.background) return [];
  return [
    "the images are decoded with another bit depth or background than in training; murmur predict uses the model's settings",
  ];
}

/** Scores every row that has a target, scaled and encoded with the statistics that the model file stores. */
async function evaluatePrepared(container: Container, { task, preparation }: Usage, path: string): Promise<Evaluation> {
  setTensorFlowEnvironment();
  const { predict } = await import('../src/inference/predict.ts');
  const { scored, notes, warnings, loss, backend, ...scores } = await predict(
    container,
    path,
    tensorflowFolder(),
    () => {},
  );
  printRemarks({ notes, warnings });
  const { input } = preparation;
  if (loss === undefined) {
    const hint = targetHint(input);
    const problem = 'no sample has a target that the model knows';
    throw new MurmurError({ code: 'DATA_CORRUPT', file: path, field: 'targets', problem, hint });
  }
  const data = input.kind === 'numbers' ? 'arrays' : input.kind;
  return { loss, ...scores, samples: scored, backend, data, warnings, task };
}

function targetHint(input: Usage['preparation']['input']): string {
  if (input.kind === 'table') return `give a table with values in the column ${input.target}`;
  if (input.kind === 'pictures') return "give a table whose column label holds the model's classes";
  return 'give an .npz file with x and y, or put y_test.npy beside x_test.npy';
}

function linesOf(evaluation: Evaluation, usage: Usage | undefined): string[] {
  const { task, accuracy, samples, data, backend } = evaluation;
  const many = `${formatCount(samples)} samples of ${data}`;
  if (task === 'classification' && accuracy !== undefined) {
    return [`${formatShare(accuracy)} of ${many} are recognized (${backend})`];
  }
  const line = `${metricsText(evaluation)} on ${many} (${backend})`;
  if (task !== 'regression') return [line];
  const targets = listed(usage?.preparation.outputs ?? ['the targets']);
  return [line, `The error is the mean absolute error in the units of ${targets}.`];
}
