import type { StreamCosts } from './round-plan.ts';

/** A sidecar's milliseconds per parameter on one core of 2 GHz: a rough fit to the benchmarks `sidecar-speed` and `gpu`. */
const COPY_MS = 12e-6;
const ENCODING_MS = 5e-6;

/** Returns the costs of a sidecar on one slow core. */
export function referenceCosts(parameters: number): StreamCosts {
  return { copyMs: COPY_MS * parameters, encodingMs: ENCODING_MS * parameters };
}
