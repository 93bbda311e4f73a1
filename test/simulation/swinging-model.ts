import { syntheticWorkload } from '../campaign/synthetic-workload.ts';
import type { VirtualSwarmComponents } from '../support/trainer-swarm.ts';

/**
 * A model whose accuracy jumps to an arbitrary value from 0 to 1 after every update, so any update can undo a reached
 * target.
 */
export const swingingModel: VirtualSwarmComponents = {
  ...syntheticWorkload.components,
  compute: {
    ...syntheticWorkload.components.compute,
    evaluate: async (parameters) => ({ accuracy: fractionOf(parameters), loss: 1 }),
  },
};

/** Hashes the parameters' bits with FNV-1a to a number from 0 to 1. */
function fractionOf({ buffer, byteOffset, byteLength }: Float32Array): number {
  let hash = 0x811c9dc5;
  for (const byte of new Uint8Array(buffer, byteOffset, byteLength)) hash = Math.imul(hash ^ byte, 0x01000193);
  return ((hash ^ (hash >>> 15)) >>> 0) / 2 ** 32;
}
