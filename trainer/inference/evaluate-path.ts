import type { BackendName } from '../../src/config/backends.ts';
import type { Scores } from '../../src/config/metrics.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { lossMessages } from '../data/data-loss.ts';
import type { Dataset } from '../data/dataset.ts';
import { findImageColumn } from '../data/images/image-metadata.ts';
import { isTrainingData, loadTestSet } from '../data/load.ts';
import { unreadable } from '../data/read-file.ts';
import { openRecords } from '../data/records/open-records.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { referenceOf } from '../formats/mur/usage-of.ts';
import type { TaskName } from '../tasks/task.ts';
import { predict } from './predict.ts';
import type { SavedModel } from './saved-model.ts';
import { scoreTestSet } from './score-test-set.ts';

/** A model's metrics on a test set, as `murmur evaluate --json` prints them. */
export interface Evaluation extends Scores {
  /** The number of samples that were scored. */
  readonly samples: number;
  /** The compute backend that was used. */
  readonly backend: BackendName;
  /** The kind of data, such as `table`. */
  readonly data: string;
  /** Warnings about values that do not fit the training data. */
  readonly warnings?: readonly string[];
}

export interface EvaluateInit {
  /** A file, a folder, or `digits`. */
  readonly path: string;
  /** The seed from which the digits data set is generated. */
  readonly seed: number;
  /** Called with notes and warnings about the data, even if the evaluation then fails. */
  readonly onRemarks: (remarks: { notes: readonly string[]; warnings: readonly string[] }) => void;
}

export type TaskEvaluation = Evaluation & { readonly task: TaskName };

/**
 * Evaluates a model on the data at a path. Tables, numeric arrays and single tables of images are scored row by row.
 * Other data sets are scored on their test split, or else in full. Of the model's own training data, only the held-out part is scored.
 */
export async function evaluatePath(saved: SavedModel, init: EvaluateInit): Promise<TaskEvaluation> {
  refuseEmptyPath('--data', init.path);
  const usage = saved.effectiveUsage;
  const { kind } = usage.preparation.input;
  const isTabular = saved.usage !== undefined && (kind === 'table' || kind === 'numbers');
  const isByRow = isTabular || (kind === 'images' && (await hasImageColumn(init.path)));
  const isTrainedOn = await isTrainingData(init.path, nodeDisk, referenceOf(saved));
  return isByRow ? evaluateRows(saved, usage, init, isTrainedOn) : evaluateTestSet(saved, init, isTrainedOn);
}

/** Whether the path is a Parquet or JSON Lines file of images. */
async function hasImageColumn(path: string): Promise<boolean> {
  const file = await nodeDisk.open(path);
  const records = file && (await openRecords(file));
  return records !== null && findImageColumn(records) !== undefined;
}

async function evaluateTestSet(saved: SavedModel, init: EvaluateInit, isTrainedOn: boolean): Promise<TaskEvaluation> {
  const dataset = await loadTestSet(init.path, init.seed, nodeDisk, '--data', referenceOf(saved), isTrainedOn);
  const score = await scoreTestSet(saved, dataset);
  const warnings = [
    ...(isTrainedOn
      ? ['the model was trained on this data, so only the samples that its run held out are scored']
      : []),
    ...lossMessages(dataset),
    ...(dataset.warnings ?? []),
    ...decodingWarnings(saved.usage, dataset),
  ];
  init.onRemarks({ notes: [], warnings });
  return { ...score, data: dataset.name, task: dataset.task, ...(warnings.length > 0 && { warnings }) };
}

/** An image data set chooses its own bit depth and background, which may differ from the model's. */
function decodingWarnings(usage: Usage | undefined, { preparation }: Dataset): string[] {
  const trained = usage?.preparation.input;
  const given = preparation?.input;
  if (trained?.kind !== 'images' || given?.kind !== 'images') return [];
  if (trained.bitDepth === given.bitDepth && trained.background === given.background) return [];
  const problem = 'the images are decoded with another bit depth or background than in training';
  return [`${problem}; murmur predict uses the model's settings`];
}

/** Scores every row that has a target, scaled and encoded with the statistics that the model file stores. */
async function evaluateRows(
  saved: SavedModel,
  { task, preparation: { input } }: Usage,
  { path, onRemarks }: EvaluateInit,
  isTrainedOn: boolean,
): Promise<TaskEvaluation> {
  let rows = 0;
  const predicted = await predict(saved, path, () => rows++);
  const { scored, notes, warnings: ofValues, loss, backend, ...scores } = predicted;
  const leak = 'the model was trained on most of these rows, so the score is too high; pass other data';
  const unscored = `${rows - scored} of ${rows} samples are not scored, because they have no valid target or cannot be read`;
  const warnings = [...(isTrainedOn ? [leak] : []), ...ofValues, ...(scored > 0 && scored < rows ? [unscored] : [])];
  onRemarks({ notes, warnings });
  if (loss === undefined) {
    const problem = 'no sample has a valid target for this model';
    throw unreadable(path, 'targets', problem, targetHint(input));
  }
  const data = input.kind === 'numbers' ? 'arrays' : input.kind;
  return { loss, ...scores, samples: scored, backend, data, warnings, task };
}

function targetHint(input: Usage['preparation']['input']): string {
  if (input.kind === 'table') return `pass a table with values in the column ${input.target}`;
  if (input.kind === 'images') return "pass a table whose label column contains the model's classes";
  return 'pass an .npz file with x and y, or put y_test.npy next to x_test.npy';
}
