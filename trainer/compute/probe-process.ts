// The code that runs in the child process of `probeBackend`.
import { failedTrial, type ProbeRequest, type Trial } from './backend-selection.ts';
import { NoAdapter, openGpu, WEBGPU } from './webgpu/adapter.ts';

async function tryBackend({ backend, topology, tensorflowFolder }: ProbeRequest): Promise<Trial> {
  // Check for a GPU first, so that a machine without one does not wait for TensorFlow.js to load.
  if (backend === WEBGPU) await openGpu(tensorflowFolder, false);
  const { tryModel } = await import('./tensorflow/tensorflow-compute.ts');
  const trial = await tryModel({ backend, topology, tensorflowFolder });
  if (trial.outcome !== 'passed') return trial;
  // A kernel that fails to launch can leave finite but meaningless numbers.
  const { GRADIENT_TOLERANCE, gradientError } = await import('./gradient-check.ts');
  const error = await gradientError(backend, tensorflowFolder ?? undefined);
  if (error <= GRADIENT_TOLERANCE) return trial;
  return { outcome: 'failed', problem: "its gradients do not match the cpu backend's" };
}

/** Runs a trial step and checks the backend's gradients against those of `cpu`. Never rejects. */
export function runProbe(request: ProbeRequest): Promise<Trial> {
  return tryBackend(request).catch((error) =>
    error instanceof NoAdapter ? { outcome: 'no device' } : failedTrial(error),
  );
}
