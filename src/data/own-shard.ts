import { MurmurError } from '../support/errors.ts';
import { type DataFields, type DataSource, neededToTest, type PlacedData, type Surroundings } from './data-source.ts';
import type { Dataset, Split } from './dataset.ts';

/** Opens the data at a path, which an error calls by the name of its field. */
export type OpenData = (
  fields: DataFields,
  place: { readonly path: string | null; readonly field: string } & Pick<Surroundings, 'holdsOut' | 'shared'>,
) => Promise<Dataset>;

/**
 * A data set whose training samples only this peer has. What it is scored by is a set that all have, where the manifest names one, else
 * this peer's own held-out part.
 *
 * @throws CONFIG_INVALID where classes or shapes are not those of the run
 */
export async function openOwnShard(data: PlacedData, source: DataSource, open: OpenData): Promise<Dataset> {
  const { path, testPath, classes } = data;
  const own = { path, field: 'data.path' };
  if (testPath === undefined) {
    if (source.task === undefined) {
      const problem = `is left out, and each peer would scale its own ${source.name} alone`;
      const hint = 'name a file that all peers have: it tells what there is to learn, and scores';
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.testPath', problem, hint });
    }
    // That peers hold different data is the point of it.
    return { ...withClasses(await open(data, { ...own, holdsOut: true, shared: null }), classes), digest: null };
  }
  const counts = { shards: undefined, train: neededToTest(source) };
  const common = { path: testPath, field: 'data.testPath', holdsOut: false, shared: null };
  const shared = withClasses(await open({ ...data, ...counts }, common), classes);
  const alone = withClasses(await open({ ...data, test: 1 }, { ...own, holdsOut: false, shared }), classes);
  if (shared.sampleShape.join() !== alone.sampleShape.join()) {
    const problem = `has samples of ${shared.sampleShape.join('x')} numbers, and this peer's of ${alone.sampleShape.join('x')}`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.testPath', problem, hint: 'set data.size for both' });
  }
  const warnings = [...new Set([...(alone.warnings ?? []), ...(shared.warnings ?? [])])];
  return { ...alone, warnings, test: shared.test, measured: shared.test, digest: shared.digest };
}

/**
 * Of samples that only this peer has: a class that is not among those of all.
 *
 * @param field what names those of all
 */
export function unknownClass(field: string, name: string, unknown: string, known: readonly string[]): MurmurError {
  const problem = `${name} has the class ${unknown}, and all peers know ${known.join(', ')}`;
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint: 'add it there, too' });
}

/** The data set with the classes numbered as the run has them: a peer may have few of them, and would count those alone. */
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
