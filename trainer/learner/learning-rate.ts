import { PRUNE_FROM, PRUNE_TO, QUANTIZE_FROM } from '../../src/compression/schedule.ts';
import type { Manifest } from '../manifest.ts';

/** The `step` schedule divides the learning rate by 10 for the last quarter of the run. */
const STEP_AT = 0.75;
const STEP_FACTOR = 0.1;
/** Decaying schedules end at this factor instead of zero, because the swarm's sample count is only approximate. */
const RATE_FLOOR = 0.01;

/**
 * The learning rate schedule. It depends on the samples that the whole swarm has trained on, not on a peer's own
 * rounds, so a peer that joins late uses the same rate as the others. See docs/reference/training.md.
 */
export class Schedule {
  readonly #manifest: Manifest;

  constructor(manifest: Manifest) {
    this.#manifest = manifest;
  }

  /** Returns the learning rate after `swarmSamples`, before the contribution factor is applied. */
  rate(swarmSamples: number): number {
    const { learningRate, schedule, warmup } = this.#manifest.training;
    const progress = this.progress(swarmSamples);
    return learningRate * factorOf(schedule, progress) * warmupFactor(progress, warmup);
  }

  /** Returns the L1 penalty coefficient. It is 0 after pruning, so that the remaining weights are free to fit the data. */
  l1(compressionProgress: number): number {
    return compressionProgress < QUANTIZE_FROM ? this.#manifest.training.l1 : 0;
  }

  /** Returns the completed fraction of the run, in [0, 1]. */
  progress(swarmSamples: number): number {
    return Math.min(1, swarmSamples / this.#manifest.limits.samples);
  }
}

/** Returns the factor by which a schedule scales the base learning rate. */
function factorOf(schedule: Manifest['training']['schedule'], progress: number): number {
  switch (schedule) {
    case 'constant':
      return 1;
    case 'step':
      return progress > STEP_AT ? STEP_FACTOR : 1;
    case 'linear':
      return Math.max(RATE_FLOOR, 1 - progress);
    case 'cosine':
      return cosine(progress);
    // Hold the rate until pruning is complete, because the remaining weights need large steps to recover.
    case 'warmup-stable-decay':
      return warmupFactor(progress, PRUNE_FROM) * cosine(Math.max(0, progress - PRUNE_TO) / (1 - PRUNE_TO));
  }
}

/** Linear warm-up from `RATE_FLOOR` to 1 at progress `end`, and 1 afterward. */
function warmupFactor(progress: number, end: number): number {
  return progress < end ? Math.max(RATE_FLOOR, progress / end) : 1;
}

/** Cosine decay from 1 to `RATE_FLOOR`. */
function cosine(progress: number): number {
  return Math.max(RATE_FLOOR, (1 + Math.cos(Math.PI * progress)) / 2);
}
