import type { Outcome } from './journal.ts';
import { NEEDS, SUITES, type Suite } from './suites.ts';

const MAX_LINE_LENGTH = 400;

/** Returns a line with the CPU time of each test file, the most expensive first. */
export function cpuTimesOf(outcomes: readonly Outcome[]): string[] {
  const seconds = new Map<string, number>();
  for (const { name, cpuSeconds } of outcomes) {
    const [file = name] = name.split(/::| \(/);
    if (cpuSeconds !== undefined) seconds.set(file, (seconds.get(file) ?? 0) + cpuSeconds);
  }
  return [...seconds]
    .sort(([, a], [, b]) => b - a)
    .map(([file, total]) => `${total.toFixed(1).padStart(7)} s  ${file}`);
}

/** Returns the closing lines of a run: its failures, its totals, and the suites that it left out. */
export function summaryOf(outcomes: readonly Outcome[], suites: readonly Suite[]): string {
  const failures = outcomes.flatMap(({ name, failures }) =>
    failures.map((failure) => `FAILED ${name}: ${failure}`.replaceAll(/\s+/g, ' ').slice(0, MAX_LINE_LENGTH)),
  );
  const total = (key: 'passed' | 'skipped') => outcomes.reduce((sum, outcome) => sum + outcome[key], 0);
  const omitted = SUITES.filter((suite) => !suites.includes(suite));
  return [
    ...failures,
    ...(failures.length > 0 ? ['Add --resume to repeat only what has not passed.'] : []),
    `${total('passed')} passed, ${failures.length} failed, ${total('skipped')} skipped`,
    ...(omitted.length > 0 ? ['', 'These suites were not run. Use npm test -- SUITE, or npm test -- all.'] : []),
    ...omitted.map((suite) => `  ${suite.padEnd(12)}needs ${NEEDS[suite]}`),
  ].join('\n');
}
