import {
  type Criterion,
  MAX_SCORES,
  type Report,
  type Result,
  type Scores,
  type Site,
} from '../../../protocols/evaluation/messages.ts';

/** Returns the weighted mean of each score over the peers that have it. The order of the reports does not matter. */
export function pool(reports: readonly Report[]): Pick<Result, 'progress' | 'sites' | 'scores'> {
  const counted = reports
    .filter(({ site, scores }) => site.weight > 0 && Object.keys(scores).length > 0)
    .sort((a, b) => a.site.shard - b.site.shard || a.ticket - b.ticket);
  const names = [...new Set(counted.flatMap(({ scores }) => Object.keys(scores)))].slice(0, MAX_SCORES);
  const meanOf = (name: string) =>
    meanLoss(
      counted.map(({ site, scores }) => ({ ...site, loss: Object.hasOwn(scores, name) ? scores[name]! : null })),
    );
  return {
    progress: Math.max(...reports.map(({ progress }) => progress)),
    sites: counted.map(({ site }) => site),
    scores: Object.fromEntries(names.map((name) => [name, meanOf(name)])),
  };
}

/** See `Site.loss`. */
export function lossOf(scores: Scores, { name, isGreaterBetter }: Criterion): number | null {
  return Object.hasOwn(scores, name) ? (isGreaterBetter ? -1 : 1) * scores[name]! : null;
}

/** Returns the total weight of the sites that have a loss. */
function weightOf(sites: readonly Site[]): number {
  return sites.reduce((sum, { weight, loss }) => (loss === null ? sum : sum + weight), 0);
}

export function meanLoss(sites: readonly Site[]): number {
  const total = weightOf(sites);
  return sites.reduce((sum, { weight, loss }) => sum + (weight / total) * (loss ?? 0), 0);
}

/** Returns the shards that have a loss. */
export function scoredShards(sites: readonly Site[]): number[] {
  return [...new Set(sites.flatMap(({ shard, loss }) => (loss === null ? [] : shard)))];
}

/**
 * Fills in the last losses of the missing sites, if an evaluation has fewer than the best one. The mean loss then stays
 * comparable, and an evaluation does not win merely because a site has returned.
 */
export function withMissingSites(latest: readonly Site[], best: readonly Site[]): readonly Site[] {
  const shards = scoredShards(latest);
  if (shards.length >= scoredShards(best).length) return latest;
  return [...latest, ...best.filter(({ shard, loss }) => loss !== null && !shards.includes(shard))];
}

/**
 * An evaluation with more sites always wins, because a model may not have learned from those that did not score it.
 * Otherwise, the sites that both have decide, because the data of one may be easier than that of another.
 */
export function isBetter(latest: readonly Site[], best: readonly Site[]): boolean {
  const [ofLatest, ofBest] = [scoredShards(latest), scoredShards(best)];
  if (ofLatest.length > ofBest.length) return true;
  const common = ofLatest.filter((shard) => ofBest.includes(shard));
  const commonLoss = (sites: readonly Site[]) =>
    meanLoss(sites.filter(({ shard }) => common.length === 0 || common.includes(shard)));
  return commonLoss(latest) < commonLoss(best);
}
