import { type Benchmark, MANUAL_PAGE } from '../benchmark.ts';
import { markdownTable, NOT_MEASURED } from '../blocks.ts';
import { geometricMeanOf, type SpeedUp, WORKLOAD_TITLES } from './results.ts';
import { measureWorkloads } from './speed-up.ts';
import { formatSpeedUp } from './speed-up-table.ts';

/** A line that python/benchmarks/slow_link/on_link.py prints. `limit` is the link's bits per parameter and step. */
export interface LinkResult extends Pick<SpeedUp, 'workload'> {
  readonly limit: number;
  readonly by_clock: number;
  readonly seconds: number;
  readonly closing_seconds: number;
}

/** Measures how many times as fast as one machine four peers are, by the clock, on a link whose rate they do not know. */
export const onLink: Benchmark = {
  name: 'on-link',
  page: MANUAL_PAGE,
  minutes: 18,
  isOptional: true,
  async run(options) {
    const results = await measureWorkloads<LinkResult>('on_link.py', options);
    return results === null ? NOT_MEASURED : linkTable(results);
  },
};

/** Formats one row per workload and one column per link. */
export function linkTable(results: readonly LinkResult[]): string {
  const links = [...new Set(results.map(({ limit }) => limit))];
  const on = (link: number) => results.filter(({ limit }) => limit === link);
  const cellOf = ({ by_clock, seconds, closing_seconds }: LinkResult) =>
    `${formatSpeedUp(by_clock)} (${Math.round((100 * closing_seconds) / seconds)}%)`;
  const meanOn = (link: number) => geometricMeanOf(on(link).map((each) => ({ ...each, speed_up: each.by_clock })));
  return markdownTable([
    ['workload', ...links.map((link) => `${link} bits`)],
    ...on(links[0]!).map(({ workload }) => [
      WORKLOAD_TITLES[workload],
      ...links.map((link) => cellOf(on(link).find((each) => each.workload === workload)!)),
    ]),
    ['**geometric mean, IID**', ...links.map((link) => `**${meanOn(link).toFixed(1)}**`)],
  ]);
}
