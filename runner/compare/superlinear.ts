import { formatCount } from '../../src/support/format.ts';
import type { Comparison } from './comparison.ts';
import { speedUpOf } from './contrast.ts';
import { baselineOf, costOf, type Row } from './rows.ts';

/** Explains the largest speed-up that exceeds the number of peers, if there is one. */
export function superlinearNotes({ unit, command }: Comparison, rows: readonly Row[]): string[] {
  const [largest] = rows
    .flatMap((row) => {
      const baseline = baselineOf(row, rows);
      const factor = (baseline && speedUpOf(row, baseline)?.factor) ?? 0;
      return baseline === row || factor <= row.system.point.peers ? [] : { row, baseline: baseline!, factor };
    })
    .sort((a, b) => b.factor - a.factor);
  if (largest === undefined) return [];
  const { row, baseline } = largest;
  const [own, theirs] = [row, baseline].map(({ results }) => costOf(results, ({ samples }) => samples)?.mean);
  const cause = () => {
    if (theirs === undefined) return `${baseline.name} misses the target`;
    if (own === undefined || own >= theirs) return `${baseline.name} takes longer for the same ${unit}`;
    return `it needs fewer ${unit} than ${baseline.name}: ${formatCount(own)} against ${formatCount(theirs)}`;
  };
  const remedy =
    command === undefined
      ? `such as a larger batch: try --set ${baseline.system.name}:training.batchSize=N`
      : 'such as another learning rate or a larger batch: pass them in --baseline';
  return [
    `The speed-up of ${row.name} exceeds its number of peers, because ${cause()}. That part of it is not due to parallelism. ` +
      `It may come from the noise of seeds, or one machine may need other settings, ${remedy}.`,
  ];
}
