import type { MetricName } from '../../../src/config/metrics.ts';

/** A measured quantity and the units that its axis can use. */
export interface Quantity {
  readonly name: string;
  /** Each unit's size, relative to the unit of the raw values, and its symbol. Smallest first. */
  readonly units: readonly (readonly [size: number, symbol: string])[];
}

/** An axis uses the largest unit in which its maximum is at least this value. */
const LEAST = 1.5;

export function unitFor({ units }: Quantity, largest: number): readonly [size: number, symbol: string] {
  return units.findLast(([size]) => largest >= LEAST * size) ?? units[0]!;
}

/** Returns a label such as `elapsed time (min)`. */
export function axisLabel(quantity: Quantity, largest: number): string {
  const [, symbol] = unitFor(quantity, largest);
  return symbol === '' ? quantity.name : `${quantity.name} (${symbol})`;
}

const byteUnits = [
  [1, 'B'],
  [1e3, 'kB'],
  [1e6, 'MB'],
  [1e9, 'GB'],
  [1e12, 'TB'],
] as const;

/** Values in seconds. */
export const runTime: Quantity = {
  name: 'training time',
  units: [
    [1, 's'],
    [60, 'min'],
    [3600, 'h'],
  ],
};
/** A score, in the same unit that `formatScore` uses. */
export function scoreIn(metric: MetricName): Quantity {
  return { name: metric, units: [metric === 'accuracy' ? [0.01, '%'] : [1, '']] };
}
export const bytes = (name: string): Quantity => ({ name, units: byteUnits });
/** Values in seconds. */
export const age: Quantity = {
  name: 'staleness',
  units: [
    [0.001, 'ms'],
    [1, 's'],
  ],
};
export const samples: Quantity = {
  name: 'training samples of all peers',
  units: [
    [1, ''],
    [1e3, 'thousands'],
    [1e6, 'millions'],
  ],
};
export const steps: Quantity = { ...samples, name: 'optimizer steps of all peers' };
/** Values in [0, 1]. */
export const sentFraction: Quantity = {
  name: 'weights sent per step',
  units: [
    [1e-6, 'per million'],
    [1e-3, 'per thousand'],
  ],
};
export const rate = (unit: string): Quantity => ({ name: 'throughput', units: [[1, `${unit}/s`]] });
