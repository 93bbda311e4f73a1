import { setBackend } from '@tensorflow/tfjs-core';
import { chooseBackend } from '../../trainer/compute/backends.ts';

/** Makes `cpu` the current backend. `chooseBackend` does that only once, and test files share their worker. */
export async function useCpuBackend(): Promise<void> {
  await setBackend(await chooseBackend('cpu'));
}
