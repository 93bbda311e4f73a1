/** The results of a comparison that varies the peers, the link or the step time. */
import { formatSeconds } from '../../src/support/format.ts';
import type { Comparison, SweepPoint } from './comparison.ts';
import { type Findings, type RowResult, speedUpText } from './findings.ts';

export interface Section {
  readonly comparison: Comparison;
  readonly findings: Findings;
}

export interface Axis {
  readonly key: 'peers' | 'linkMbits' | 'stepMs';
  readonly name: string;
  readonly unit: string;
}

const AXES: readonly Axis[] = [
  { key: 'peers', name: 'peers', unit: '' },
  { key: 'linkMbits', name: 'link speed', unit: 'Mbit/s' },
  { key: 'stepMs', name: 'step time', unit: 'ms' },
];

export interface SweepResult extends SweepPoint {
  readonly isBaseline: boolean;
  readonly row: RowResult;
  readonly speedUp: string | null;
}

/** The results of one scenario, and the axes on which they differ. */
export interface Sweep {
  readonly name: string;
  readonly axes: readonly Axis[];
  readonly results: readonly SweepResult[];
}

/** Returns the sweep of each scenario that has one. */
export function sweepsOf(sections: readonly Section[]): Sweep[] {
  return [...Map.groupBy(sections, ({ comparison }) => comparison.name)].flatMap(([name, group]) => {
    const all = group.flatMap(resultsOf);
    // One machine has the same result with any peers and links, unless the data depends on the peers.
    const keyOf = ({ row, speedUp: _, ...point }: SweepResult) => JSON.stringify([point, row.seconds]);
    const results = [...new Map(all.map((result) => [keyOf(result), result])).values()];
    const swarms = results.filter(({ isBaseline }) => !isBaseline);
    const axes = AXES.filter(({ key }) => new Set(swarms.map((result) => result[key])).size > 1);
    return axes.length === 0 ? [] : { name, axes, results };
  });
}

function resultsOf({ comparison, findings }: Section): SweepResult[] {
  const areDense = findings.rows.every(({ replica }) => replica === null);
  return findings.rows.map((row) => {
    const { point, isBaseline } = comparison.systems.find(({ name }) => name === row.system)!;
    const series = areDense ? point.series : `${point.series} (${row.replica ?? 'dense'})`;
    return { ...point, series, isBaseline, row, speedUp: isBaseline ? null : speedUpText(row, findings) };
  });
}

/** Returns a value on an axis with its unit, such as `4 peers` or `20 Mbit/s`. */
export function valueText({ name, unit }: Axis, value: number): string {
  return `${value} ${unit || name}`;
}

/** Returns the table with its header. */
export function sweepTable({ axes, results }: Sweep): string[][] {
  const head = [
    'system',
    ...axes.map(({ name, unit }) => (unit ? `${name} (${unit})` : name)),
    'time to target',
    'speed-up',
  ];
  const order = [...new Set(results.map(({ series }) => series))];
  const rows = results
    .toSorted((a, b) => order.indexOf(a.series) - order.indexOf(b.series))
    .map((result) => [
      result.series,
      ...axes.map(({ key }) => `${result[key] ?? '–'}`),
      result.row.seconds ? formatSeconds(result.row.seconds.mean) : 'not reached',
      result.speedUp ?? '–',
    ]);
  return [head, ...rows];
}
