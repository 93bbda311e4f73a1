import { existsSync } from 'node:fs';
import { join, resolve, sep } from 'node:path';
import { MAX_PEERS } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { formatList, formatQuantity } from '../../src/support/format.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import type { DataSpec } from '../data/data-source.ts';
import { dataSourceOf } from '../data/data-sources.ts';
import type { Dataset } from '../data/dataset.ts';
import { isSystemName } from '../data/discovery/system-files.ts';
import { isDownloaded, loadDataset } from '../data/load.ts';
import { missingData } from '../data/read-file.ts';
import { fillDataCache } from '../machine/data-cache.ts';
import { whileOpening } from '../machine/large-data.ts';
import type { Manifest } from '../manifest.ts';
import type { DataShapes } from '../models/zoo.ts';
import type { Scenario } from './define-scenario.ts';
import { reuseRecent } from './recent-dataset.ts';
import { startReferenceOf } from './saved-model.ts';

/**
 * The manifest's `data` section, with relative paths resolved against `workingFolder`. Throws CONFIG_INVALID if
 * generated data is given a path, and DATA_MISSING if the path does not exist.
 */
export async function resolveDataPaths(scenario: Scenario, workingFolder: string): Promise<Manifest['data']> {
  const { processes, mode, peers } = scenario;
  const given = scenario.data.path;
  const data = { ...scenario.data, path: [given].flat()[0] ?? null };
  if (data.shards === 'own' && processes !== null && mode === 'real') {
    const problem = 'peers in one process share one data set, so they cannot use data.shards=own';
    throw configError('processes', problem, 'remove processes');
  }
  if (Array.isArray(given) && given.length < peers) {
    const problem = `lists the data of ${given.length} peers, but the run has ${peers}`;
    throw configError('data.path', problem, 'give one path for each');
  }
  const { files } = dataSourceOf(data.kind);
  const withShared = async (found: Manifest['data']) => {
    const { testPath } = found;
    const placed = testPath === undefined ? found : { ...found, testPath: resolve(workingFolder, testPath) };
    return { ...placed, ...(await classesOfAll(placed, scenario)) };
  };
  if (data.path === null) return withShared(data);
  if (files === null) {
    throw configError(
      'data.path',
      `the ${data.kind} data set is generated, so it takes no path`,
      'remove data.path, or set data.kind to the kind of your files',
    );
  }
  const paths = [given!].flat().map((path) => resolve(workingFolder, path));
  for (const path of paths) {
    if (existsSync(path)) continue;
    const hint = 'check the path, or set it to null to download a built-in data set';
    throw missingData('data.path', path, hint);
  }
  return withShared({ ...data, path: paths[0]!, ...(Array.isArray(given) && { paths }) });
}

/** Says which data a scenario reads, and how. Throws like `resolveDataPaths`. */
export async function dataSpecOf(scenario: Scenario, workingFolder: string): Promise<Manifest['data'] & DataSpec> {
  const data = await resolveDataPaths(scenario, workingFolder);
  return { ...data, task: scenario.task.name ?? undefined, reference: await startReferenceOf(scenario, workingFolder) };
}

/** Like `openData`, but first downloads a built-in data set. */
export async function openScenarioData(scenario: Scenario, workingFolder: string): Promise<Dataset> {
  const data = await dataSpecOf(scenario, workingFolder);
  await fillDataCache(data, () => {}, new AbortController().signal);
  return openData(data, scenario.seed);
}

/**
 * The private data of the local peers: the listed paths, or else subfolders sorted by name. Null if all peers share one data set. Throws
 * DATA_MISSING unless there is one folder for each peer.
 */
export async function privateDataFolders({ data, peers }: { data: DataSpec; peers: number }): Promise<string[] | null> {
  if (data.shards !== 'own') return null;
  const sites = await sitesOf(data, peers);
  if (data.paths !== undefined || sites.length === peers) return sites;
  const problem = `has ${sites.length} sites for ${formatQuantity(peers, 'peer')}, so ${formatList(sites.slice(peers))} would not be read`;
  const hint = `use ${sites.length} peers, or set data.path to a list of the sites to use`;
  throw missingData('data.path', data.path!, hint, problem);
}

/** Returns the paths of all sites' private data. Throws DATA_MISSING if there are fewer folders than peers. */
async function sitesOf({ path, paths, testPath }: DataSpec, peers: number): Promise<string[]> {
  if (paths !== undefined) return [...paths];
  if (path === null) {
    const problem = 'is required when data.shards is own';
    const hint = 'set it to a folder with one subfolder per peer';
    throw configError('data.path', problem, hint);
  }
  const entries = (await nodeDisk.list(path, 2 * MAX_PEERS)) ?? [];
  const folders = entries
    .filter(({ name, kind }) => kind === 'folder' && !isSystemName(name))
    .map(({ name }) => join(path, name))
    .filter((folder) => !`${testPath}${sep}`.startsWith(`${folder}${sep}`))
    .sort();
  if (folders.length >= peers) return folders;
  const hint = `create one subfolder of private data for each of the ${peers} peers (found ${folders.length})`;
  throw missingData('data.path', path, hint);
}

/** Opens the data set from its path, or from the user's cache. */
export function openAt(data: DataSpec, seed: number): Promise<Dataset> {
  const load = () => loadDataset(data, seed, { disk: nodeDisk, cacheFolder: dataCacheFolder() });
  return reuseRecent(data, seed, () => whileOpening(data, load));
}

/** Opens a run's data set. With private data, opens the first peer's. */
export async function openData(data: DataSpec, seed: number): Promise<Dataset> {
  if (data.shards !== 'own') return openAt(data, seed);
  const [path] = data.path === null && data.testPath !== undefined ? [data.testPath] : await sitesOf(data, 1);
  return openAt({ ...data, path: path!, paths: undefined }, seed);
}

/**
 * The local paths of a run with private data: each peer's folder, then the shared test set. Null if all peers share one
 * data set.
 */
export async function privateDataPaths({ data, peers }: { data: DataSpec; peers: number }): Promise<string[] | null> {
  if (data.shards !== 'own') return null;
  const folders = data.path === null ? [] : (await privateDataFolders({ data, peers }))!;
  return data.testPath === undefined ? folders : [...folders, data.testPath];
}

/** The union of all peers' class names, for private data that does not list `data.classes`. */
async function classesOfAll(
  data: Manifest['data'],
  { peers, seed }: Pick<Manifest, 'peers' | 'seed'>,
): Promise<Pick<Manifest['data'], 'classes'>> {
  // Tables and arrays take their classes from the shared test set instead.
  const isAsked = data.classes === undefined && dataSourceOf(data.kind).options?.includes('classes');
  const places = isAsked ? await privateDataPaths({ data, peers }) : null;
  const names = new Set<string>();
  for (const path of places ?? []) {
    const dataset = await openAt({ ...data, shards: 'split', path }, seed);
    for (const name of dataset.preparation?.outputs ?? []) names.add(name);
  }
  return names.size === 0 ? {} : { classes: [...names].sort() };
}

/** The model's input and output shapes. Built-in data sets provide them without being downloaded. */
export async function shapesOfData(scenario: Scenario, workingFolder: string): Promise<DataShapes> {
  const data = await dataSpecOf(scenario, workingFolder);
  const known = data.reference?.isAssumed === false ? null : dataSourceOf(data.kind).shapes?.(data, isDownloaded(data));
  return known ?? openScenarioData(scenario, workingFolder);
}

/** Whether a data set is generated, or has had its test samples held out. */
export function dependsOnSeed({ kind }: Pick<DataSpec, 'kind'>, { isHeldOut = false }: Dataset): boolean {
  return isHeldOut || dataSourceOf(kind).files === null;
}
