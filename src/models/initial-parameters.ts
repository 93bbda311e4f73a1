import type { Random } from '../support/random.ts';
import type { Layout } from './layout.ts';

/**
 * The start of a run, as the layers' initializers say. Each tensor has its own stream of `random`, so equal seeds give equal bits on
 * every backend and platform.
 */
export function initialParameters(layout: Layout, random: Random): Float32Array {
  const parameters = new Float32Array(layout.size);
  for (const { name, offset, size, initializer } of layout.tensors) {
    const { mean, deviation } = initializer;
    if (deviation === 0) {
      parameters.fill(mean, offset, offset + size);
      continue;
    }
    const stream = random.fork(name);
    for (let i = 0; i < size; i++) parameters[offset + i] = mean + deviation * stream.normal();
  }
  return parameters;
}
