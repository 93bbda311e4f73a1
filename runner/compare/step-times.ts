import type { Simulation } from '../../src/config/simulation.ts';
import { configError } from '../../src/support/errors.ts';

/** The time that every simulated machine takes for one gradient step. */
export interface StepTime {
  /** The time as the user wrote it, such as `50ms`. */
  readonly name: string;
  readonly ms: number;
}

const units = { ms: 1, s: 1000 } as const;

/** Parses `5ms,0.5s`. Throws CONFIG_INVALID. */
export function parseSteps(text: string): StepTime[] {
  return text.split(',').map((part) => {
    const name = part.trim().toLowerCase();
    const [, count, unit] = /^(\d{1,6}(?:\.\d{1,3})?)(ms|s)$/.exec(name) ?? [];
    const ms = Number(count) * units[unit as keyof typeof units];
    if (ms > 0) return { name, ms };
    const problem = `expected times such as 50ms, got ${JSON.stringify(part)}`;
    const hint = 'use a list such as --steps 5ms,50ms, with the units ms or s';
    throw configError('--steps', problem, hint);
  });
}

/** Sets a simulation's step time, and scales its evaluation time by the same factor. */
export function machinesWith(
  { ms }: StepTime,
  { step, evaluationMs }: Simulation,
): Pick<Simulation, 'step' | 'evaluationMs'> {
  const times = step.ms === 'measured' || step.ms === 0 ? 1 : ms / step.ms;
  return { step: { ...step, ms }, evaluationMs: evaluationMs * times };
}
