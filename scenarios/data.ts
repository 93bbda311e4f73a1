import { access } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { dataCacheFolder } from '../peer/machine/cache-folder.ts';
import type { PlacedData } from '../src/data/data-source.ts';
import { dataSourceOf } from '../src/data/data-sources.ts';
import type { Dataset } from '../src/data/dataset.ts';
import { isDownloaded, loadDataset } from '../src/data/load.ts';
import type { Manifest } from '../src/manifest.ts';
import type { DataShapes } from '../src/models/zoo.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { MurmurError } from '../src/support/errors.ts';
import { MAX_PEERS } from '../src/swarm-config.ts';
import type { Scenario } from './define-scenario.ts';

/**
 * A scenario's data as its manifest has them: a relative path counts from `workingFolder`. Throws CONFIG_INVALID for a path beside
 * generated data, DATA_MISSING where there is nothing at the path.
 */
export async function placedData(scenario: Scenario, workingFolder: string): Promise<Manifest['data']> {
  const { data, processes, mode } = scenario;
  if (data.shards === 'own' && (processes !== null || mode === 'simulated')) {
    const [field, problem] =
      processes === null ? ['mode', 'simulated peers share'] : ['processes', 'peers of a process share'];
    const hint = 'leave it out where data.shards is own';
    throw new MurmurError({ code: 'CONFIG_INVALID', field, problem: `${problem} one data set`, hint });
  }
  const { files } = dataSourceOf(data.kind);
  const withShared = async (found: Manifest['data']) => {
    const { testPath } = found;
    const placed = testPath === undefined ? found : { ...found, testPath: resolve(workingFolder, testPath) };
    return { ...placed, ...(await classesOfAll(placed, scenario)) };
  };
  if (data.path === null) return withShared(data);
  if (files === null) {
    throw new MurmurError({
      code: 'CONFIG_INVALID',
      field: 'data.path',
      problem: `${data.kind} are generated and have no path`,
      hint: 'leave it out, or set data.kind=mnist to read files',
    });
  }
  const path = resolve(workingFolder, data.path);
  try {
    await access(path);
  } catch {
    const hint = 'give the folder that holds its files, or null to download them';
    throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint });
  }
  return withShared({ ...data, path });
}

/**
 * Of a run on this machine whose peers each have data of their own: the folder of each, in the order of their names. Null where all
 * have the same. Throws DATA_MISSING where there are fewer folders than peers.
 */
export async function ownFolders({ data, peers }: { data: PlacedData; peers: number }): Promise<string[] | null> {
  if (data.shards !== 'own') return null;
  const { path, testPath } = data;
  if (path === null) {
    const problem = 'is null, and each peer is to have data of its own';
    const hint = 'name a folder that holds a folder for each peer';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'data.path', problem, hint });
  }
  const entries = (await nodeDisk.list(path, MAX_PEERS + 1)) ?? [];
  const folders = entries
    .filter(({ name, kind }) => kind === 'folder' && !name.startsWith('.') && join(path, name) !== testPath)
    .map(({ name }) => join(path, name))
    .sort();
  if (folders.length >= peers) return folders.slice(0, peers);
  const hint = `make a folder for each of the ${peers} peers there, with the data that only it has; found ${folders.length}`;
  throw new MurmurError({ code: 'DATA_MISSING', field: 'data.path', path, hint });
}

/** The data set at its path on this machine, or from this user's cache. */
export function openAt(data: PlacedData, seed: number): Promise<Dataset> {
  return loadDataset(data, seed, { disk: nodeDisk, cacheFolder: dataCacheFolder() });
}

/** The data set of a run; of peers that each have their own, that of the first. */
export async function openData(data: PlacedData, seed: number): Promise<Dataset> {
  const places = await ownPlaces({ data, peers: 1 });
  // Whoever has neither is told what to name.
  if (places?.length === 0) await ownFolders({ data, peers: 1 });
  return openAt(places === null ? data : { ...data, path: places[0]! }, seed);
}

/**
 * Where samples lie that can be looked at before a run, if each peer has data of its own: their folders and that of the shared test set.
 * Peers on other machines have theirs there. Null where all have the same data.
 */
export async function ownPlaces({ data, peers }: { data: PlacedData; peers: number }): Promise<string[] | null> {
  if (data.shards !== 'own') return null;
  const folders = data.path === null ? [] : (await ownFolders({ data, peers }))!;
  return data.testPath === undefined ? folders : [...folders, data.testPath];
}

/** Names of the classes that any peer has, where each has data of its own and a class is known by its name; else those given. */
async function classesOfAll(
  data: Manifest['data'],
  { peers, seed }: Pick<Manifest, 'peers' | 'seed'>,
): Promise<Pick<Manifest['data'], 'classes'>> {
  // Of tables and arrays, the samples that all have tell the classes.
  const isAsked = data.classes === undefined && dataSourceOf(data.kind).options?.includes('classes');
  const places = isAsked ? await ownPlaces({ data, peers }) : null;
  const names = new Set<string>();
  for (const path of places ?? []) {
    const dataset = await openAt({ ...data, shards: 'split', path }, seed);
    for (const name of dataset.preparation?.outputs ?? []) names.add(name);
  }
  return names.size === 0 ? {} : { classes: [...names].sort() };
}

/** Shapes of samples and of what a network is to give. Data whose source knows need not be here for it. */
export async function shapesOfData(data: PlacedData, seed: number): Promise<DataShapes> {
  return dataSourceOf(data.kind).shapes?.(data, isDownloaded(data)) ?? openData(data, seed);
}
