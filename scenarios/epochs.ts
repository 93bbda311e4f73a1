import { MurmurError } from '../src/support/errors.ts';
import { fillDataCache } from '../trainer/machine/data-cache.ts';
import { openAt, privateDataFolders, resolveDataPaths } from './data.ts';
import type { Scenario } from './define-scenario.ts';

/**
 * Converts `limits.epochs` to `limits.samples`. One epoch is one pass of the whole swarm over the training set, as in DDP.
 * Throws CONFIG_INVALID, and any error from opening the data.
 */
export async function withEpochsAsSamples(scenario: Scenario, workingFolder: string): Promise<Scenario> {
  const { epochs, ...limits } = scenario.limits;
  if (epochs === undefined) return scenario;
  if (limits.per === 'peer') throw unusable('cannot be combined with limits.per=peer');
  const data = await resolveDataPaths(scenario, workingFolder);
  if (data.shards === 'own' && data.path === null) throw unusable("needs the size of the peers' private data");
  await fillDataCache(data, () => {}, new AbortController().signal);
  let trainingSamples = 0;
  for (const path of (await privateDataFolders({ data, peers: scenario.peers })) ?? [data.path]) {
    const dataset = await openAt({ ...data, path, task: scenario.task.name ?? undefined }, scenario.seed);
    trainingSamples += dataset.train.count;
  }
  return { ...scenario, limits: { ...limits, samples: Math.ceil(epochs * trainingSamples) } };
}

function unusable(problem: string): MurmurError {
  return new MurmurError({
    code: 'CONFIG_INVALID',
    field: 'limits.epochs',
    problem,
    hint: 'set limits.samples instead',
  });
}
