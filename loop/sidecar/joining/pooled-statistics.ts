import type { Region } from '../../../peer/accumulator/region.ts';
import type { RegionDescription } from '../../../protocols/tensors/messages.ts';
import { concatenate } from '../../../src/sum/tensor-layout.ts';
import { asBytes } from '../../../src/support/bytes.ts';
import { type ModelTensor, shapeText } from '../model-layout.ts';

/** The constants of one peer. */
export interface SiteConstants {
  readonly regions: Readonly<Record<'constants' | 'buffers', RegionDescription>>;
  readonly constants: Region;
}

/** A site's statistics of the inputs of one normalization layer. */
interface Moments {
  readonly mean: Float32Array;
  readonly variance: Float32Array;
  /** 0 if the site does not know how many samples it has. */
  readonly samples: number;
}

/** Returns the means and variances of all sites' data together, by the names of those among `tensors`. */
export function poolStatistics(
  tensors: readonly ModelTensor[],
  sites: readonly SiteConstants[],
): Map<string, Float32Array> {
  const pooled = new Map<string, Float32Array>();
  for (const mean of tensors.filter(({ statistic }) => statistic?.moment === 'mean')) {
    const variance = tensors.find(
      ({ statistic }) => statistic?.moment === 'variance' && statistic.layer === mean.statistic!.layer,
    );
    if (variance === undefined) continue;
    const known = sites.flatMap((site) => momentsOf(site, mean, variance) ?? []);
    if (known.length === 0) continue;
    const together = combine(known);
    pooled.set(mean.name, together.mean).set(variance.name, together.variance);
  }
  return pooled;
}

/** Returns null if the site lacks the layer, or has not adapted it to any data. */
function momentsOf(site: SiteConstants, ...pair: [mean: ModelTensor, variance: ModelTensor]): Moments | null {
  const [mean, variance] = pair.map((tensor) => valuesOf(site, tensor));
  const samples = site.regions.buffers.tensors.find(({ name }) => name === pair[0].name)?.probe[0];
  if (!mean || !variance || samples === undefined || !(samples >= 0)) return null;
  const isInitial = mean.every((value) => value === 0) && variance.every((value) => value === 1);
  return isInitial || ![...mean, ...variance].every(Number.isFinite) ? null : { mean, variance, samples };
}

function valuesOf({ regions, constants }: SiteConstants, { name, shape }: ModelTensor): Float32Array | null {
  const placed = concatenate(regions.constants.tensors).tensors.find((tensor) => tensor.name === name);
  if (placed === undefined || shapeText(placed.shape) !== shapeText(shape)) return null;
  const values = new Float32Array(placed.size);
  constants.content.readInto(asBytes(values), values.BYTES_PER_ELEMENT * placed.offset);
  return values;
}

/** Applies the law of total variance. Sites count alike unless all know their number of samples. */
function combine(sites: readonly Moments[]): Omit<Moments, 'samples'> {
  const counts = sites.every(({ samples }) => samples > 0) ? sites.map(({ samples }) => samples) : sites.map(() => 1);
  const total = counts.reduce((sum, count) => sum + count);
  const average = (value: (site: Moments) => number) =>
    sites.reduce((sum, site, k) => sum + (counts[k]! / total) * value(site), 0);
  const mean = sites[0]!.mean.map((_, i) => average((site) => site.mean[i]!));
  const variance = mean.map((center, i) => average((site) => site.variance[i]! + (site.mean[i]! - center) ** 2));
  return { mean, variance };
}
