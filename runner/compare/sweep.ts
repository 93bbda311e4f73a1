/** The results of a comparison that varies the peers, the link, the step time or a parameter. */
import { formatSeconds } from '../../src/support/format.ts';
import type { Comparison } from './comparison.ts';
import { type Findings, type RowResult, speedUpText } from './findings.ts';
import { parameterName } from './parameters.ts';
import { variantName } from './variants.ts';

export interface Section {
  readonly comparison: Comparison;
  readonly findings: Findings;
}

export interface Axis {
  /** A field of `SweepPoint`, or the path of a parameter. */
  readonly key: string;
  readonly name: string;
  /** Null for a parameter. */
  readonly unit: string | null;
}

const AXES: readonly Axis[] = [
  { key: 'peers', name: 'peers', unit: '' },
  { key: 'linkMbits', name: 'link speed', unit: 'Mbit/s' },
  { key: 'stepMs', name: 'step time', unit: 'ms' },
];

export interface SweepResult {
  readonly series: string;
  /** By the key of each axis. Null or missing if the system does not depend on it. */
  readonly values: Readonly<Record<string, number | null>>;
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
    const paths = new Set(results.flatMap(({ values }) => Object.keys(values))).difference(
      new Set(AXES.map(({ key }) => key)),
    );
    const axes = [
      ...AXES.filter(({ key }) => new Set(swarms.map(({ values }) => values[key])).size > 1),
      ...[...paths].map((key) => ({ key, name: parameterName(key), unit: null })),
    ];
    return axes.length === 0 ? [] : { name, axes, results };
  });
}

function resultsOf({ comparison, findings }: Section): SweepResult[] {
  const areDense = findings.rows.every(({ replica }) => replica === null);
  return findings.rows.map((row) => {
    const { point, isBaseline, swept = {} } = comparison.systems.find(({ name }) => name === row.system)!;
    const { series: own, ...place } = point;
    // Only numbers have an axis.
    const { numbers = [], others = [] } = Object.groupBy(Object.entries(swept), ([, value]) =>
      typeof value === 'number' ? 'numbers' : 'others',
    );
    const name = variantName(own, { swept: Object.fromEntries(others) });
    const series = areDense ? name : `${name} (${row.replica ?? 'dense'})`;
    return {
      series,
      values: { ...place, ...Object.fromEntries(numbers) },
      isBaseline,
      row,
      speedUp: isBaseline ? null : speedUpText(row, findings),
    };
  });
}

/** Returns a value on an axis with its unit, such as `4 peers`, `20 Mbit/s` or `rank=2`. */
export function valueText({ name, unit }: Axis, value: number): string {
  return unit === null ? `${name}=${value}` : `${value} ${unit || name}`;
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
      ...axes.map(({ key }) => `${result.values[key] ?? '–'}`),
      result.row.seconds ? formatSeconds(result.row.seconds.mean) : 'not reached',
      result.speedUp ?? '–',
    ]);
  return [head, ...rows];
}
