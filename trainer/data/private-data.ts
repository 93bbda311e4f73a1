import { MurmurError } from '../../src/support/errors.ts';
import {
  type DataFields,
  type DataSource,
  type DataSpec,
  type SourceContext,
  trainCountForEvaluation,
} from './data-source.ts';
import type { Dataset, Split } from './dataset.ts';

/** Opens the data at `path`. Errors name `field` as the setting that the path came from. */
export type OpenData = (
  fields: DataFields,
  place: { readonly path: string | null; readonly field: string } & Pick<SourceContext, 'holdsOut' | 'shared'>,
) => Promise<Dataset>;

/**
 * Opens a data set whose training samples are private to this peer. The test split is the shared `data.testPath` if
 * that is set, or else a held-out part of the private data.
 *
 * @throws CONFIG_INVALID if the classes or the sample shape differ from those of the run
 */
export async function openPrivateData(data: DataSpec, source: DataSource, open: OpenData): Promise<Dataset> {
  const { path, testPath, classes } = data;
  const own = { path, field: 'data.path' };
  if (testPath === undefined) {
    if (source.task === undefined) {
      const problem = `this field is required for private ${source.name} data, so that all peers use one scaling`;
      const hint = 'set it to a file that every peer has, which then defines the classes, the scaling and the test set';
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.testPath', problem, hint });
    }
    // Private data differs between peers by design, so there is no digest to compare.
    return { ...withClasses(await open(data, { ...own, holdsOut: true, shared: null }), classes), digest: null };
  }
  const counts = { shards: undefined, train: trainCountForEvaluation(source) };
  const common = { path: testPath, field: 'data.testPath', holdsOut: false, shared: null };
  const shared = withClasses(await open({ ...data, ...counts }, common), classes);
  const alone = withClasses(await open({ ...data, test: 1 }, { ...own, holdsOut: false, shared }), classes);
  if (shared.sampleShape.join() !== alone.sampleShape.join()) {
    const problem =
      `the test samples have the shape ${shared.sampleShape.join('x')}, ` +
      `but this peer's training samples have the shape ${alone.sampleShape.join('x')}`;
    const hint = 'set data.size to resize both';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.testPath', problem, hint });
  }
  const warnings = [...new Set([...(alone.warnings ?? []), ...(shared.warnings ?? [])])];
  return { ...alone, warnings, test: shared.test, measured: shared.test, digest: shared.digest };
}

/**
 * Returns the error for a class that appears in a peer's private data but not in the run's shared classes.
 *
 * @param field the scenario field that defines the shared classes
 */
export function unknownClass(field: string, name: string, unknown: string, known: readonly string[]): MurmurError {
  const problem = `${name} has the class ${unknown}, which is not one of the run's classes (${known.join(', ')})`;
  const hint = `add the class to ${field}, or correct the label`;
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}

/**
 * Renumbers the labels to match the run's class list, because a peer's own data may contain only some of the classes.
 */
function withClasses(dataset: Dataset, classes: readonly string[] | undefined): Dataset {
  const names = dataset.preparation?.outputs;
  if (classes === undefined || !names) return dataset;
  const numbers = names.map((name) => classes.indexOf(name));
  const unknown = numbers.indexOf(-1);
  if (unknown !== -1) throw unknownClass('data.classes', dataset.name, names[unknown]!, classes);
  const numbered = (split: Split): Split => ({
    count: split.count,
    labels: split.labels!.map((label) => numbers[label]!),
    read: (index, into, offset, draw) => split.read(index, into, offset, draw),
  });
  return {
    ...dataset,
    outputShape: [classes.length],
    preparation: { ...dataset.preparation!, outputs: [...classes] },
    train: numbered(dataset.train),
    test: numbered(dataset.test),
  };
}
