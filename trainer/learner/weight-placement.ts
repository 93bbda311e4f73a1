import { strategyNamed } from '../../peer/strategies/registry.ts';
import type { Warning } from '../../src/support/warnings.ts';
import { budgetOf, hostOnlyMethod } from '../compression/model/budget.ts';
import { type Compute, hasDeviceMemory, isGpu } from '../compute/compute.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';

/** On a CPU, a step with fewer multiply-adds spends more on calls to TensorFlow's optimizer than it would on copies. */
const MIN_DEVICE_WORK = 2 ** 23;

interface Device {
  readonly compute: Compute;
  /** See `TrainerResources`. */
  readonly isOnDevice?: boolean;
}

/** Returns whether a peer's weights, gradients and optimizer state stay on the device between its steps. */
export function keepsWeightsOnDevice(device: Device, manifest: Manifest, shard: number): boolean {
  return prefersDevice(device, manifest) && hostOnlyMethod(budgetOf(manifest, shard)) === null;
}

/** Returns a warning if only its compression method makes a GPU peer copy its model in every step. */
export function hostCopyWarnings(device: Device, manifest: Manifest, shard: number): Warning[] {
  const method = hostOnlyMethod(budgetOf(manifest, shard));
  if (method === null || !isGpu(device.compute.backend) || !prefersDevice(device, manifest)) return [];
  const problem = `${method} runs on the host, so every step copies all weights and gradients to and from the GPU`;
  const hint = 'the pruner layer-adaptive and the quantizer k-means need no such copies';
  return [{ code: 'COMPRESSION_ON_HOST', message: `${problem}; ${hint}` }];
}

/** Pinned plans and baselines work in host memory. */
function prefersDevice({ compute, isOnDevice }: Device, { exchange, training, model }: Manifest): boolean {
  const work = modelSpecOf(model.topology).multiplyAdds * training.batchSize;
  const isSupported = compute.differentiate !== undefined && optimizerOf(training).onDevice !== undefined;
  return (
    (isOnDevice || isGpu(compute.backend) || (hasDeviceMemory(compute.backend) && work >= MIN_DEVICE_WORK)) &&
    strategyNamed(exchange.strategy).isPlanned === true &&
    isSupported
  );
}
