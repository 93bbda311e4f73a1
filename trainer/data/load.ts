import { join } from 'node:path';
import { configError, isFailure } from '../../src/support/errors.ts';
import type { Disk } from '../../src/system/disk.ts';
import type { DownloadComponents, DownloadOptions } from './builtin/download.ts';
import { type DataSource, type DataSpec, trainCountForEvaluation } from './data-source.ts';
import { dataSourceOf, dataSources } from './data-sources.ts';
import type { Dataset } from './dataset.ts';
import { type FileSource, findFiles } from './discovery/find-files.ts';
import { augmented } from './images/augment.ts';
import { withMistypedLabels } from './mistyped-labels.ts';
import { type OpenData, openPrivateData } from './private-data.ts';
import { nullOnFailure } from './read-file.ts';
import { type Reference, withSavedClasses } from './reference.ts';
import { refuseEmptyPath } from './refuse-empty-path.ts';
import { HASHED_SAMPLES, withHoldoutRecord } from './sampling/holdout-record.ts';
import { withValidation } from './sampling/validation.ts';
import { readAsStored } from './stored-reading.ts';

interface Files {
  readonly disk: Disk;
  readonly cacheFolder: string;
}

/**
 * Loads the data set that a manifest specifies. If there is no path, files are read from `cacheFolder`, which
 * `fetchDataset` fills.
 *
 * @param runSeed The default of `data.seed`, which generates the data, or selects its held-out samples unless
 * `data.reference` has done so.
 * @throws CONFIG_INVALID, DATA_MISSING, DATA_CORRUPT
 */
export async function loadDataset(data: DataSpec, runSeed: number, files: Files): Promise<Dataset> {
  if (dataSourceOf(data.kind).task !== undefined) return readDataset(data, runSeed, files);
  return readAsStored(data, (isLegacy) => readDataset({ ...data, isLegacy }, runSeed, files));
}

async function readDataset(data: DataSpec, runSeed: number, { disk, cacheFolder }: Files): Promise<Dataset> {
  const source = dataSourceOf(data.kind);
  const saved = data.reference;
  const seed = (source.files === null ? null : saved?.preparation.holdout?.seed) ?? data.seed ?? runSeed;
  const open: OpenData = async (fields, { path, field, ...others }) => {
    refuseEmptyPath(field, path);
    const place = path ?? join(cacheFolder, data.kind);
    const search = { sources: [source].filter(hasFiles), others: fileSources(), field };
    const context = { seed, disk, place, findFiles: () => findFiles(disk, place, search), ...others };
    const dataset = await source.open(fields, context);
    return fields.validation === 'train' ? withValidation(dataset, seed, 'train') : dataset;
  };
  const reference = saved === undefined || saved.isAssumed ? null : saved;
  if (reference !== null) requireSameInput(source, reference);
  const all = { path: data.path, field: 'data.path', holdsOut: data.holdsOut ?? true, reference };
  const opened = data.shards === 'own' ? await openPrivateData(data, source, open, reference) : await open(data, all);
  const whole = withHoldoutRecord(
    saved === undefined ? withMistypedLabels(opened) : withSavedClasses(opened, saved),
    seed,
    saved,
  );
  const dataset = data.validation === 'test' ? withValidation(whole, seed, 'test') : whole;
  return data.augment ? augmented(dataset) : dataset;
}

const INPUT_NAMES = { images: 'images', text: 'text', table: 'a table', numbers: 'arrays' } as const;

function requireSameInput({ name, inputs = ['images'] }: DataSource, { preparation: { input } }: Reference): void {
  if (inputs.includes(input.kind)) return;
  const problem = `the model was trained on ${INPUT_NAMES[input.kind]}, but data.kind is ${name}`;
  const hint = 'set data.kind and data.path to data of that kind, or remove start';
  throw configError('start', problem, hint);
}

/**
 * Loads a data set in order to evaluate a model on its test split.
 *
 * @param place the name of a generated data set, or a file or folder
 * @param field the flag or scenario field that `place` came from, for error messages
 * @param model the model's preprocessing, which gives a text its tokens and context, and images their class order
 * @param holdsOut see `HoldoutOptions`
 * @throws DATA_MISSING if no complete data set is found, CONFIG_INVALID if the samples cannot be scaled without the
 * training data, DATA_CORRUPT
 */
export async function loadTestSet(
  place: string,
  seed: number,
  disk: Disk,
  field: string,
  model?: Reference,
  holdsOut = true,
): Promise<Dataset> {
  const kinds = await kindsAt(place, disk, field);
  const [source] = kinds.map(dataSourceOf) as [DataSource];
  const path = source.files === null ? null : place;
  const counts = { train: trainCountForEvaluation(source), test: null };
  const isText = source.name === 'text' && model?.preparation.input.kind === 'text';
  const reference = model && { ...model, isAssumed: !isText, isEvaluated: true };
  const load = (kind: string) =>
    loadDataset({ kind, path, ...counts, reference, holdsOut }, seed, { disk, cacheFolder: '' });
  const dataset = await firstReadable(kinds, load);
  if (['table', 'numbers'].includes(dataset.preparation?.input.kind ?? '')) {
    const problem = `${place} holds tabular or numeric data, which can only be scaled with the training statistics`;
    const hint = 'murmur shrink does not support such data; use murmur evaluate or murmur predict instead';
    throw configError(field, problem, hint);
  }
  return dataset;
}

/** Returns whether a model was trained on the data at a path, apart from the samples that its run held out. */
export async function isTrainingData(place: string, disk: Disk, model: Reference): Promise<boolean> {
  const { holdout, input } = model.preparation;
  if (holdout === undefined) return false;
  const fields = {
    path: place,
    train: 1,
    // The windows of a text are spread over its held-out part, so their number decides which come first.
    test: input.kind === 'text' ? holdout.samples : Math.min(HASHED_SAMPLES, holdout.samples),
    reference: { ...model, isEvaluated: true },
    ...(input.kind === 'table' && { target: input.target }),
  };
  const load = (kind: string) => loadDataset({ ...fields, kind }, holdout.seed, { disk, cacheFolder: '' });
  // The training data could be read in this way, so a failure means that this is other data.
  const dataset = await nullOnFailure(kindsAt(place, disk, '--data').then((kinds) => firstReadable(kinds, load)));
  return dataset?.isHeldOut === true && dataset.preparation?.holdout?.digest === holdout.digest;
}

/**
 * Returns the kinds of data that match the files at a path, most specific first. For example, MNIST's files match both
 * `mnist` and `idx`.
 *
 * @param place the name of a generated data set, or a file or folder
 * @param field the flag or scenario field that `place` came from, for error messages
 * @throws DATA_MISSING if no complete data set is found, CONFIG_INVALID if several are found
 */
export async function kindsAt(place: string, disk: Disk, field: string): Promise<string[]> {
  refuseEmptyPath(field, place);
  if (dataSources.get(place)?.files === null) return [place];
  const { sources } = await findFiles(disk, place, { sources: fileSources(), others: [], field });
  return sources.map(({ name }) => name);
}

/** Tries `load` with each kind until one can parse the files. If none can, throws the first kind's error. */
export async function firstReadable(
  kinds: readonly string[],
  load: (kind: string) => Promise<Dataset>,
): Promise<Dataset> {
  const [kind, ...others] = kinds;
  try {
    return await load(kind!);
  } catch (error) {
    if (others.length === 0 || !isFailure(error, 'DATA_CORRUPT')) throw error;
    return await firstReadable(others, load).catch(() => Promise.reject(error));
  }
}

/** Whether the data set comes from a download, as opposed to being generated or supplied by the user. */
export function isDownloaded({ kind, path }: Pick<DataSpec, 'kind' | 'path'>): boolean {
  return path === null && dataSourceOf(kind).fetch !== undefined;
}

/**
 * Downloads the files that are missing from the cache. Does nothing for generated data or the user's own files.
 *
 * @param cacheFolder keeps downloads between runs, in one subfolder per data set
 * @param options `mirrors` defaults to the data set's official URLs
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function fetchDataset(
  data: DataSpec,
  cacheFolder: string,
  components: DownloadComponents,
  options: Partial<DownloadOptions> = {},
): Promise<void> {
  if (isDownloaded(data)) await dataSourceOf(data.kind).fetch!(join(cacheFolder, data.kind), components, options);
}

function fileSources(): FileSource[] {
  return [...dataSources.values()].filter(hasFiles);
}

function hasFiles(source: DataSource): source is FileSource {
  return source.files !== null;
}
