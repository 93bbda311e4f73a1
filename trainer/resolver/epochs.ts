import { configError, type MurmurError } from '../../src/support/errors.ts';
import { countsBySize, peerShard } from '../learner/peer-shard.ts';
import { fillDataCache } from '../machine/data-cache.ts';
import { dataSpecOf, openAt, privateDataFolders } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { validationOf } from './validation.ts';

/**
 * Converts `limits.epochs` to `limits.samples`. One epoch is one pass of the whole swarm over the training set, as in DDP.
 * All peers take about the same steps, so if sites count by their sizes, it is one pass of the largest.
 * Throws CONFIG_INVALID, and any error from opening the data.
 */
export async function withEpochsAsSamples(scenario: Scenario, workingFolder: string): Promise<Scenario> {
  const { epochs, ...limits } = scenario.limits;
  if (epochs === undefined) return scenario;
  if (limits.per === 'peer') throw unusable('cannot be combined with limits.per=peer');
  const data = { ...(await dataSpecOf(scenario, workingFolder)), ...(await validationOf(scenario, workingFolder)) };
  if (data.shards === 'own' && data.path === null) throw unusable("needs the size of the peers' private data");
  await fillDataCache(data, () => {}, new AbortController().signal);
  const { peers, seed } = scenario;
  const sizes: number[] = [];
  for (const path of (await privateDataFolders({ data, peers })) ?? [data.path]) {
    const dataset = await openAt({ ...data, path, paths: undefined }, seed);
    if (data.shards === 'own' || !countsBySize(scenario)) sizes.push(dataset.train.count);
    else
      for (let peer = 0; peer < peers; peer++)
        sizes.push(peerShard(dataset, { seed, peers, data }, peer).indices.length);
  }
  const total = sizes.reduce((sum, size) => sum + size, 0);
  const trainingSamples = countsBySize(scenario) ? Math.max(total, peers * Math.max(...sizes)) : total;
  return { ...scenario, limits: { ...limits, samples: Math.ceil(epochs * trainingSamples) } };
}

function unusable(problem: string): MurmurError {
  return configError('limits.epochs', problem, 'set limits.samples instead');
}
