import type { DataSpec } from '../data/data-source.ts';
import type { Container } from '../formats/mur/container.ts';
import { referenceOf } from '../formats/mur/usage-of.ts';
import type { Manifest } from '../manifest.ts';

/**
 * Says which data a run reads, and how.
 *
 * @param start The contents of the run's start file.
 * @param dataDigest The digest in the checkpoint from which the run goes on.
 */
export function runDataOf(
  manifest: Pick<Manifest, 'data' | 'task' | 'start' | 'model'>,
  start: Pick<Container, 'model' | 'usage'> | null,
  dataDigest?: string,
): DataSpec {
  const keeps = start !== null && manifest.start?.keepsPreprocessing;
  const planned = { topology: manifest.model.topology, dataDigest };
  return { ...manifest.data, task: manifest.task?.name, planned, ...(keeps && { reference: referenceOf(start) }) };
}

/** Returns the entries of `data.paths` that a peer trains on. With more of them than peers, each pools several. */
export function pathsOfShard<T>(paths: readonly T[], peers: number, shard: number): T[] {
  return paths.filter((_, index) => index % peers === shard % peers);
}
