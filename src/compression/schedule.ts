/** Pruning starts and ends at these fractions of the run, leaving time to train before it and to recover after it. */
export const PRUNE_FROM = 0.25;
export const PRUNE_TO = 0.6;
/** Quantization-aware training starts at this fraction of the run. */
export const QUANTIZE_FROM = 0.7;
/** A run that ends before this fraction is not quantized, because the model has had no time to recover from that. */
export const QUANTIZED_FROM = 0.75;
/** The steps that a process needs to adapt to a compression that it has begun in the middle of a run of `maxSteps`. */
export function recoverySteps(maxSteps: number): number {
  return Math.min(MAX_RECOVERY_STEPS, (QUANTIZED_FROM - QUANTIZE_FROM) * maxSteps);
}
/** Most of the loss from pruning is regained in this many steps, and batch norm statistics have settled. */
const MAX_RECOVERY_STEPS = 50;
/** The most mask and codebook refreshes over a whole run. Each costs about as much as a training step. */
export const REFRESHES = 150;
/**
 * Hysteresis for the mask: a weight is pruned below `PRUNE_BELOW` times the threshold, and restored above
 * `RESTORE_ABOVE` times the threshold.
 */
export const PRUNE_BELOW = 0.9;
export const RESTORE_ABOVE = 1.1;
/**
 * At this density or higher, pruned weights keep training (straight-through) so that they can regrow. At lower
 * densities their gradients, which never shrink, would dominate the updates. See docs/concepts/compressed-replicas.md.
 */
const REGROWS_FROM = 0.2;

export function regrows(density: number): boolean {
  // 1 - 0.8 is slightly below 0.2.
  return Math.fround(density) >= Math.fround(REGROWS_FROM);
}

/** The cubic pruning schedule: density falls from 1 to `density`, fastest at the start. */
export function densityAt(progress: number, density: number): number {
  const left = 1 - Math.min(1, Math.max(0, progress - PRUNE_FROM) / (PRUNE_TO - PRUNE_FROM));
  return density + (1 - density) * left ** 3;
}

/** Beside less compressed peers, a peer alternates between its replica and the dense weights in this part of the run. */
export const ALTERNATE_FROM = 0.4;
export const ALTERNATE_TO = 0.88;
/** If replicas differ, they are compressed later. Each pair is a fraction of the run, and its place in the schedule above. */
const MIXED_SCHEDULE = [
  [0, 0],
  [ALTERNATE_FROM, PRUNE_FROM],
  [0.7, PRUNE_TO],
  [0.75, QUANTIZE_FROM],
  [ALTERNATE_TO, ALTERNATE_TO],
] as const;

/** Returns how far pruning and quantization have come at a fraction of the run. */
export function compressionProgress(progress: number, isMixed: boolean): number {
  const next = MIXED_SCHEDULE.findIndex(([at]) => at > progress);
  if (!isMixed || next < 1) return progress;
  const [[from, low], [to, high]] = [MIXED_SCHEDULE[next - 1]!, MIXED_SCHEDULE[next]!];
  return low + ((high - low) * (progress - from)) / (to - from);
}
