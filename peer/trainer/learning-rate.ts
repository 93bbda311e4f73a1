import { PRUNE_FROM, PRUNE_TO, QUANTIZE_FROM } from '../../src/compression/model/compressed-model.ts';
import type { Manifest } from '../../src/manifest.ts';

/** `step` cuts the rate to a tenth for the last quarter. */
const STEP_AT = 0.75;
const STEP_FACTOR = 0.1;
/** `linear` and the cosines end here rather than at zero: the swarm's clock may stop a little short of the horizon. */
const RATE_FLOOR = 0.01;

/**
 * Schedules are functions of the samples that the swarm has seen, never of a peer's own rounds: a late joiner is at
 * once where the others are (docs/algorithm.md, Steps).
 */
export class Schedule {
  readonly #manifest: Manifest;

  constructor(manifest: Manifest) {
    this.#manifest = manifest;
  }

  /** Learning rate after `swarmSamples`, before the contribution factor. */
  rate(swarmSamples: number): number {
    const { learningRate: rate, schedule, warmup = 0 } = this.#manifest.training;
    const progress = this.progress(swarmSamples);
    return rate * factorOf(schedule, progress) * rise(progress, warmup);
  }

  /** The factor of the L1 penalty on kernels. Once replicas are pruned, what is left of them is to be right, not small. */
  l1(swarmSamples: number): number {
    return this.progress(swarmSamples) < QUANTIZE_FROM ? this.#manifest.training.l1 : 0;
  }

  /** Share of the run that is over, in [0, 1]. */
  progress(swarmSamples: number): number {
    return Math.min(1, swarmSamples / this.#manifest.limits.samples);
  }
}

/** What a schedule multiplies the rate with. */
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
    // What pruning leaves has far to go: a rate that has fallen by then leaves it short.
    case 'warmup-stable-decay':
      return rise(progress, PRUNE_FROM) * cosine(Math.max(0, progress - PRUNE_TO) / (1 - PRUNE_TO));
  }
}

/** From the floor at the start to 1 at `end`, and 1 from there on. */
function rise(progress: number, end: number): number {
  return progress < end ? Math.max(RATE_FLOOR, progress / end) : 1;
}

/** From 1 at the start to the floor at the end. */
function cosine(progress: number): number {
  return Math.max(RATE_FLOOR, (1 + Math.cos(Math.PI * progress)) / 2);
}
