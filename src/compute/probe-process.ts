// What the child process of `probeBackend` runs.
import '../support/polyfill.ts';
import { failedTrial, type ProbeRequest, type Trial } from './backend-selection.ts';
import { NoAdapter, openGpu, WEBGPU } from './webgpu/adapter.ts';

/** Relative to the largest entry. It admits TF32, which NVIDIA GPUs use by default and which keeps about three digits. */
const MAX_GRADIENT_ERROR = 0.1;

async function tryBackend({ backend, topology, tensorflowFolder }: ProbeRequest): Promise<Trial> {
  // First, because a machine without a GPU should not wait for TensorFlow.js to load.
  if (backend === WEBGPU) await openGpu(tensorflowFolder, false);
  const { tryModel } = await import('./tensorflow-compute.ts');
  const trial = await tryModel({ backend, topology, tensorflowFolder });
  if (trial.outcome !== 'passed') return trial;
  // A kernel that fails to launch can leave finite but meaningless numbers.
  const { gradientError } = await import('./gradient-check.ts');
  const error = await gradientError(backend, tensorflowFolder ?? undefined);
  return error <= MAX_GRADIENT_ERROR ? trial : { outcome: 'failed', problem: 'its gradients differ from those of cpu' };
}

/** Runs a trial step and checks the backend's gradients against those of `cpu`. Never rejects. */
export function runProbe(request: ProbeRequest): Promise<Trial> {
  return tryBackend(request).catch((error) =>
    error instanceof NoAdapter ? { outcome: 'absent' } : failedTrial(error),
  );
}
