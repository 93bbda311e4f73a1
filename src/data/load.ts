import { join } from 'node:path';
import type { Disk } from '../support/disk.ts';
import { isFailure, MurmurError } from '../support/errors.ts';
import { augmented } from './augment.ts';
import type { DownloadComponents, DownloadOptions } from './builtin/download.ts';
import { type DataSource, neededToTest, type PlacedData } from './data-source.ts';
import { dataSourceOf, dataSources } from './data-sources.ts';
import type { Dataset } from './dataset.ts';
import { type FileSource, findFiles } from './discovery/find-files.ts';
import { type OpenData, openOwnShard } from './own-shard.ts';

/**
 * The data set that a manifest names. One of files without a path is read from `cacheFolder`, where `fetchDataset` has
 * put it.
 *
 * @throws CONFIG_INVALID, DATA_MISSING, DATA_CORRUPT
 */
export async function loadDataset(
  data: PlacedData,
  seed: number,
  { disk, cacheFolder }: { disk: Disk; cacheFolder: string },
): Promise<Dataset> {
  const source = dataSourceOf(data.kind);
  const open: OpenData = (fields, { path, field, ...others }) => {
    const place = path ?? join(cacheFolder, data.kind);
    const search = { sources: [source].filter(hasFiles), others: fileSources(), field };
    return source.open(fields, { seed, disk, place, findFiles: () => findFiles(disk, place, search), ...others });
  };
  const all = { path: data.path, field: 'data.path', holdsOut: true, shared: null };
  const dataset = data.shards === 'own' ? await openOwnShard(data, source, open) : await open(data, all);
  return data.augment ? augmented(dataset) : dataset;
}

/**
 * The data set by whose test samples a replica is judged.
 *
 * @param place as `kindsAt` takes it
 * @param field the flag or setting that names the place
 * @throws DATA_MISSING where the folder has not all files of any, CONFIG_INVALID where samples mean nothing without those that were trained on, and what reading them throws
 */
export async function loadTestSet(place: string, seed: number, disk: Disk, field: string): Promise<Dataset> {
  const kinds = await kindsAt(place, disk, field);
  const [source] = kinds.map(dataSourceOf) as [DataSource];
  const path = source.files === null ? null : place;
  const counts = { train: neededToTest(source), test: null };
  const load = (kind: string) => loadDataset({ kind, path, ...counts }, seed, { disk, cacheFolder: '' });
  const dataset = await firstReadable(kinds, load);
  if (['table', 'numbers'].includes(dataset.preparation?.input.kind ?? '')) {
    const problem = `${place} holds numbers that are scaled by those that were trained on`;
    const hint =
      'murmur evaluate and murmur predict take such data for a model that was trained on it; murmur shrink does not';
    throw new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
  }
  return dataset;
}

/**
 * The kinds of data that may lie at a place, the narrowest first: MNIST's files are named as those of any set in their format.
 *
 * @param place the name of a kind that is generated, or a folder or file of any other kind
 * @param field the flag or setting that names the place
 * @throws DATA_MISSING where there are not all files of any, CONFIG_INVALID where there are several data sets
 */
export async function kindsAt(place: string, disk: Disk, field: string): Promise<string[]> {
  if (dataSources.get(place)?.files === null) return [place];
  const { sources } = await findFiles(disk, place, { sources: fileSources(), others: [], field });
  return sources.map(({ name }) => name);
}

/** What `load` gives for the first kind that can read its files; where none can, throws what the first one did. */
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

/** Whether a data set is neither generated nor in a folder of the user's. */
export function isDownloaded({ kind, path }: Pick<PlacedData, 'kind' | 'path'>): boolean {
  return path === null && dataSourceOf(kind).fetch !== undefined;
}

/**
 * Downloads what the cache lacks of a data set that is to be downloaded.
 *
 * @param cacheFolder where downloads are kept between runs; a folder for each data set is made in it
 * @param options the mirrors are the data set's own homes unless given
 * @throws DATA_MISSING, DATA_CORRUPT
 */
export async function fetchDataset(
  data: PlacedData,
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
