import { usesBatchStatistics } from '../../src/config/variable-layout.ts';
import { configError, type MurmurError } from '../../src/support/errors.ts';
import type { Dataset } from '../data/dataset.ts';
import { countsOf, excessSkew } from '../data/sampling/split-shards.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { countsBySize, peerShard } from './peer-shard.ts';
import { pathsOfShard } from './run-data.ts';

/** Above this skew, the batches of a shard have other statistics than those with which the model is saved. */
const MAX_BATCH_NORM_SKEW = 0.25;
/** A site that has fewer samples of some class may lack other rare classes by chance. */
const MIN_COMMON_SAMPLES = 10;

/** What decides the labels of the shards. */
export interface LabeledData extends Pick<Dataset, 'outputShape'> {
  readonly labels: Int32Array | null;
}

/**
 * Throws CONFIG_INVALID if a model with batch norm would train on shards with different classes.
 *
 * @param sources The shared training split, or the private one of every site.
 */
export function requireEvenBatchStatistics(manifest: Manifest, sources: readonly LabeledData[]): void {
  const { peers, data } = manifest;
  const isEven = data.shards !== 'own' && !(data.labelsPerPeer ?? data.dirichlet);
  if (isEven || !sharesBatchNorm(manifest)) return;
  const sites = sources.flatMap(({ labels }) => (labels === null ? [] : [[...labels]]));
  if (sites.length === 0) return;
  const { outputShape } = sources[0]!;
  const all = Int32Array.from(sites.flat());
  const shards = Array.from({ length: peers }, (_, peer) => {
    if (data.shards === 'own') return Int32Array.from(pathsOfShard(sites, peers, peer).flat());
    const { indices } = peerShard({ train: { count: all.length, labels: all }, outputShape }, manifest, peer);
    return Int32Array.from(indices, (index) => all[index]!);
  });
  const weightOf = ({ length }: Int32Array) => (countsBySize(manifest) ? length / all.length : 1 / peers);
  const skew = shards.reduce((sum, own) => sum + weightOf(own) * excessSkew(own, all, outputShape.at(-1)!), 0);
  if (skew > MAX_BATCH_NORM_SKEW) throw skewError('the peers have different classes');
}

/**
 * The check for one site, which does not learn the labels of the others. They may all be as imbalanced as it is, whatever
 * the test set holds, so only the classes that it lacks altogether count.
 */
export function requireTypicalSite(manifest: Manifest, { train: { labels }, outputShape }: Dataset): void {
  if (manifest.data.shards !== 'own' || labels === null || !sharesBatchNorm(manifest)) return;
  const classes = outputShape.at(-1)!;
  const counts = countsOf(labels, classes);
  if (counts.some((count) => count > 0 && count < MIN_COMMON_SAMPLES)) return;
  const lacked = counts.filter((count) => count === 0).length;
  if (lacked / classes > MAX_BATCH_NORM_SKEW)
    throw skewError(`this site lacks ${lacked} of the run's ${classes} classes`);
}

function sharesBatchNorm({ peers, model }: Manifest): boolean {
  return peers > 1 && usesBatchStatistics(modelSpecOf(model.topology).layout);
}

function skewError(cause: string): MurmurError {
  const problem = `${cause}, so batch norm would see other statistics in training than in inference`;
  return configError('model', problem, 'replace BatchNormalization with GroupNormalization or LayerNormalization');
}
