/** Pruning starts and ends at these fractions of the run, leaving time to train before it and to recover after it. */
export const PRUNE_FROM = 0.25;
export const PRUNE_TO = 0.6;
/** Quantization-aware training starts at this fraction of the run. */
export const QUANTIZE_FROM = 0.7;
/** The number of mask and codebook refreshes over a whole run. Each costs about as much as a training step. */
export const REFRESHES = 150;
/**
 * Hysteresis for the mask: a weight is pruned below `PRUNE_BELOW` times the threshold, and restored above
 * `RESTORE_ABOVE` times the threshold.
 */
export const PRUNE_BELOW = 0.9;
export const RESTORE_ABOVE = 1.1;
/**
 * At this density or higher, pruned weights keep training (straight-through) so that they can regrow. This uses no more
 * bandwidth than an unpruned run. At lower densities their gradients, which never shrink, would dominate the updates.
 * See src/compression/README.md.
 */
export const REGROWS_FROM = 0.2;

/** The cubic pruning schedule: density falls from 1 to `density`, fastest at the start. */
export function densityAt(progress: number, density: number): number {
  const left = 1 - Math.min(1, (progress - PRUNE_FROM) / (PRUNE_TO - PRUNE_FROM));
  return density + (1 - density) * left ** 3;
}
