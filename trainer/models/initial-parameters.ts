import type { Layout } from '../../src/config/variable-layout.ts';
import type { Random } from '../../src/support/random.ts';

/**
 * Returns random initial weights according to each tensor's initializer. Each tensor uses its own fork of `random`, and
 * the same seed gives identical weights on every backend and platform.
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
