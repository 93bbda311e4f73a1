import type { StoredTensor } from '../../src/compression/coded-tensor.ts';
import type { BackendName } from '../../src/config/backends.ts';
import type { Scores } from '../../src/config/metrics.ts';
import { isGpu } from '../compute/compute.ts';
import type { BatchInputs, Minibatch } from '../data/dataset.ts';
import type { ModelSpec } from '../models/model-spec.ts';
import type { Task } from '../tasks/task.ts';

const MAX_BATCH_SIZE = 256;
/** The multiply-adds of one batch. They take well under a second, so that progress can be shown. */
const BATCH_COST = { cpu: 2 ** 33, gpu: 2 ** 41 };

/** A trained model whose weights are ready on a backend. Its memory is freed when it is garbage-collected. */
export interface Predictor {
  readonly backend: BackendName;
  readonly spec: ModelSpec;
  /** Returns the concatenated outputs of all samples. */
  outputs(samples: BatchInputs): Promise<Float32Array>;
  /** Returns the task's metrics, summed over all targets. */
  scores(samples: Minibatch, task: Task): Promise<Scores>;
  /** Returns the weights in layout order, which may take a copy of them. */
  tensors(): readonly StoredTensor[];
}

/** Returns how many samples to pass to a predictor at a time. */
export function batchSizeOf({ backend, spec }: Predictor): number {
  const affordable = Math.floor(BATCH_COST[isGpu(backend) ? 'gpu' : 'cpu'] / spec.multiplyAdds);
  return Math.max(1, Math.min(MAX_BATCH_SIZE, affordable));
}
