import type { Coding } from '../../src/config/simulation.ts';
import { BYTES_PER_MBIT } from '../../src/support/units.ts';
import type { ScriptScenarioDefinition } from '../script/script-scenario.ts';

export interface SimulationFlags {
  /** In milliseconds, like `latency`. */
  step?: number;
  /** In bytes per second. */
  uplink?: number;
  latency?: number;
  coding?: Coding | undefined;
  timeout?: number;
}

/** Returns the definition with the flags applied. It gets a `simulation` only if one of them is given. */
export function withSimulationFlags(
  definition: ScriptScenarioDefinition,
  { step, uplink, latency, coding, timeout }: SimulationFlags,
): ScriptScenarioDefinition {
  if ([step, uplink, latency, coding, timeout].every((flag) => flag === undefined)) return definition;
  const { simulation } = definition;
  return {
    ...definition,
    simulation: {
      ...simulation,
      ...given({ coding, timeoutSeconds: timeout }),
      step: { ...simulation?.step, ...given({ ms: step }) },
      links: { ...simulation?.links, ...given({ latencyMs: latency, uplinkMbits: uplink && uplink / BYTES_PER_MBIT }) },
    },
  };
}

/** Drops the flags that were not given. */
export function given<T extends object>(flags: T): Partial<T> {
  return Object.fromEntries(Object.entries(flags).filter(([, value]) => value !== undefined)) as Partial<T>;
}
