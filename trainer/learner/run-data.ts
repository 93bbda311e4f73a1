import type { DataSpec } from '../data/data-source.ts';
import type { Container } from '../formats/mur/container.ts';
import { referenceOf } from '../inference/usage-of.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';

/**
 * Says which data a run reads, and how.
 *
 * @param start The contents of the run's start file.
 */
export function runDataOf(
  manifest: Pick<Manifest, 'data' | 'task' | 'start' | 'model'>,
  start: Pick<Container, 'model' | 'usage'> | null,
): DataSpec {
  const keeps = start !== null && manifest.start?.keepsPreprocessing;
  const modelInputs = modelSpecOf(manifest.model.topology).inputShape.reduce((product, side) => product * side, 1);
  return { ...manifest.data, task: manifest.task?.name, modelInputs, ...(keeps && { reference: referenceOf(start) }) };
}

/** Returns the entries of `data.paths` that a peer trains on. With more of them than peers, each pools several. */
export function pathsOfShard<T>(paths: readonly T[], peers: number, shard: number): T[] {
  return paths.filter((_, index) => index % peers === shard % peers);
}
