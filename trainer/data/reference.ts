import { configError, type MurmurError } from '../../src/support/errors.ts';
import type { Dataset, Split } from './dataset.ts';
import type { Preparation } from './preparation.ts';
import type { NumberColumn } from './tables/table-preparation.ts';
import { textFinder } from './tables/table-samples.ts';

/** The preprocessing that data has to follow: that of the shared test set, or of the model that a run starts from. */
export interface Reference extends Pick<Dataset, 'task' | 'sampleShape'> {
  /** The scenario field that defines it. */
  readonly field: 'data.testPath' | 'start';
  readonly preparation: Preparation;
  readonly numericTarget?: NumberColumn | undefined;
  /** The shared test set itself. */
  readonly dataset?: Dataset;
  /** Whether only the inputs have to follow it. */
  readonly hasNewHead?: boolean;
  /** Set for a shared test set whose inputs are preprocessed like those of the `start` model. */
  readonly hasSavedInputs?: boolean;
  /** Set if the model is only scored. Characters that it lacks are then skipped, as in inference. */
  readonly isEvaluated?: boolean;
  /** Set for a model file that stores no preprocessing, and so has only numbers for its classes. */
  readonly isAssumed?: boolean;
}

export const NEW_HEAD_HINT = 'set newHead=true to keep the rest of the model and train a new output layer';

/** Names a reference in a message. */
export function describeReference({ field }: Reference): string {
  return field === 'start' ? 'the model in start' : 'the shared file in data.testPath';
}

/** Returns the error for values that do not fit the preprocessing which the scenario field `field` defines. */
export function misreadError(problem: string, field: Reference['field'] = 'data.testPath'): MurmurError {
  if (field === 'start') {
    const hint = "use the saved model's units and spellings, leave such cells empty, or remove start";
    return configError(field, `the saved model does not fit ${problem}`, hint);
  }
  const hint = "use the shared file's units and spellings, or add samples with such values to that file";
  return configError(field, `the shared file does not fit ${problem}`, hint);
}

/**
 * Returns the error for a class that the run does not have.
 *
 * @param field the scenario field that defines the classes
 */
export function unknownClass(field: string, name: string, unknown: string, known: readonly string[]): MurmurError {
  const owner = field === 'start' ? 'saved model' : 'run';
  const problem = `${name} has the class ${unknown}, which is not one of the ${owner}'s classes (${known.join(', ')})`;
  const hint = `${field === 'start' ? NEW_HEAD_HINT : `add the class to ${field}`}, or correct the label`;
  return configError(field, problem, hint);
}

/** Renumbers the labels to match a list of classes, of which the data may have only some. Throws CONFIG_INVALID. */
export function withClasses(dataset: Dataset, classes: readonly string[] | undefined, field: string): Dataset {
  const names = dataset.preparation?.outputs;
  if (classes === undefined || !names) return dataset;
  const numbers = names.map(textFinder(classes));
  const unknown = numbers.indexOf(-1);
  if (unknown !== -1) throw unknownClass(field, dataset.name, names[unknown]!, classes);
  return { ...renumbered(dataset, numbers, classes), preparation: { ...dataset.preparation!, outputs: [...classes] } };
}

/** Gives a data set the class order of a saved model. Throws CONFIG_INVALID. */
export function withSavedClasses(dataset: Dataset, { task, preparation, hasNewHead, isAssumed }: Reference): Dataset {
  const classes = preparation.outputs;
  if (hasNewHead || task !== 'classification' || dataset.task !== task || classes === null) return dataset;
  if (!isAssumed && dataset.preparation !== null) return withClasses(dataset, classes, 'start');
  // One side only numbers its classes. Unless the other side has those numbers too, they are matched by position.
  const names = dataset.preparation?.outputs ?? Array.from({ length: dataset.outputShape[0]! }, (_, at) => `${at}`);
  const numbers = names.map(textFinder(classes));
  if (numbers.includes(-1)) return dataset;
  const isSame = classes.length === names.length && numbers.every((number, at) => number === at);
  const named = { ...(dataset.preparation ?? preparation), outputs: classes };
  return isSame ? dataset : { ...renumbered(dataset, numbers, classes), preparation: named };
}

function renumbered(dataset: Dataset, numbers: readonly number[], classes: readonly string[]): Dataset {
  const split = (given: Split): Split => ({
    count: given.count,
    labels: given.labels!.map((label) => numbers[label]!),
    read: (index, into, offset, draw) => given.read(index, into, offset, draw),
  });
  const { train, test, validation } = dataset;
  const splits = { train: split(train), test: split(test), ...(validation && { validation: split(validation) }) };
  return { ...dataset, outputShape: [classes.length], ...splits };
}
