import { seededRandom } from '../../src/support/random.ts';

const ROWS = 4000;
const FEATURES = 10;

/** Returns Friedman's first regression problem as CSV. The target `y` depends on five of the ten features. */
export function regressionTable(): string {
  const random = seededRandom('regression-table');
  const header = [...Array.from({ length: FEATURES }, (_, index) => `x${index}`), 'y'];
  const rows = Array.from({ length: ROWS }, () => {
    const x = Array.from({ length: FEATURES }, () => random.uniform());
    const y = 10 * Math.sin(Math.PI * x[0]! * x[1]!) + 20 * (x[2]! - 0.5) ** 2 + 10 * x[3]! + 5 * x[4]!;
    return [...x, y + random.normal()].map((value) => value.toFixed(4));
  });
  return [header, ...rows].map((row) => `${row.join(',')}\n`).join('');
}
