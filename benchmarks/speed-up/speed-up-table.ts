import { markdownTable } from '../blocks.ts';
import { LEAST_SPEED_UP, meanBits, type Series, SYSTEM_TITLES, WORKLOAD_TITLES } from './results.ts';

/** Formats one row per workload and one column per series, followed by the means. */
export function speedUpTable(columns: readonly Series[]): string {
  const ddp = columns.find(({ system }) => system === 'ddp')!;
  const row = (title: string, cellOf: (series: Series) => string) => [title, ...columns.map(cellOf)];
  return markdownTable([
    row('workload', titleOf),
    ...ddp.results.map(({ workload }) =>
      row(WORKLOAD_TITLES[workload], ({ results }) =>
        formatSpeedUp(results.find((each) => each.workload === workload)!.speed_up),
      ),
    ),
    row('**geometric mean, IID**', ({ geometricMean }) => `**${geometricMean.toFixed(1)}**`),
    row("as a share of DDP's", ({ geometricMean }) => `${Math.round((100 * geometricMean) / ddp.geometricMean)}%`),
    row('mean bits sent while training', (series) => meanBits(series)?.toFixed(3) ?? ''),
    row('latest `LINK_TOO_SLOW`', latestWarning),
  ]);
}

function latestWarning({ results }: Series): string {
  const share = Math.max(...results.map((each) => each.share_before_warning ?? 1));
  return share < 1 ? `after ${Math.ceil(100 * share)}% of the run` : '';
}

function titleOf({ system, limit }: Series): string {
  const title = SYSTEM_TITLES[system];
  return system === 'ddp' ? title : `${title}, ${limit === null ? 'no budget' : `${limit} bits`}`;
}

export function formatSpeedUp(speedUp: number): string {
  return speedUp < LEAST_SPEED_UP ? `below ${LEAST_SPEED_UP}` : speedUp.toFixed(1);
}
