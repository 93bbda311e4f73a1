import { isDeepStrictEqual } from 'node:util';
import { formatList } from '../src/support/format.ts';
import type { Scenario } from './define-scenario.ts';
import { simulationSchema } from './simulation.ts';

/** Returns a warning if a scenario describes a simulation that real peers cannot follow, or else null. */
export function ignoredSimulationWarning({ simulation }: Pick<Scenario, 'simulation'>): string | null {
  const defaults = simulationSchema.parse({});
  const ignored = (Object.keys(simulation) as (keyof typeof simulation)[])
    .filter((field) => !isDeepStrictEqual(simulation[field], defaults[field]))
    .map((field) => `simulation.${field}`);
  if (ignored.length === 0) return null;
  return `the peers are real processes, which ignore ${formatList(ignored)}; only --mode simulated applies that`;
}
