import { maxAllowedLoss } from '../compression/model/budget.ts';
import { samplesToShow } from '../compression/model/drop-bound.ts';
import type { DataSpec } from '../data/data-source.ts';
import { isDownloaded } from '../data/load.ts';
import { type ValidationSource, validationCount } from '../data/sampling/validation.ts';
import { type Manifest, validationSourceOf } from '../manifest.ts';
import { dataSpecOf, openAt, privateDataFolders } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { targetOfRun, taskOfRun } from './task.ts';

/**
 * The manifest's `data.validation`. A run gives up samples only if they can show that a model is within an
 * allowed loss. Throws any error from opening the data.
 */
export async function validationOf(
  scenario: Scenario,
  workingFolder: string,
): Promise<Pick<Manifest['data'], 'validation'>> {
  const loss = maxAllowedLoss({ compression: { ...scenario.compression, enabled: true } });
  if (loss === 0) return {};
  const data = await dataSpecOf(scenario, workingFolder);
  const { metric } = targetOfRun(scenario, await taskOfRun(scenario, data));
  const source = validationSourceOf(scenario);
  const isEnough = validationCount(await largestCount(data, source, scenario), source) >= samplesToShow(loss, metric);
  return isEnough ? { validation: source } : {};
}

/** Data that only the peers have counts as large. */
async function largestCount(data: DataSpec, split: ValidationSource, { peers, seed }: Scenario): Promise<number> {
  const isElsewhere = isDownloaded(data) || (data.shards === 'own' && data.path === null);
  if (isElsewhere) return data[split] ?? Number.POSITIVE_INFINITY;
  let largest = 0;
  for (const path of (await privateDataFolders({ data, peers })) ?? [data.path])
    largest = Math.max(largest, (await openAt({ ...data, path, paths: undefined }, seed))[split].count);
  return largest;
}
