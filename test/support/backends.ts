import { isFailure } from '../../src/support/errors.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { type BackendName, backendNames } from '../../trainer/compute/compute.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';

setTensorFlowEnvironment();

/** What a peer takes by itself. Asked first: a driver that imitates a GPU serves once somebody has insisted on it. */
export const bestBackend: BackendName = await chooseBackend(null, tensorflowFolder());

/** The backends that this process can use, started, best first: the native ones where somebody has set them up. */
export const presentBackends: readonly BackendName[] = await startAll();

async function startAll(): Promise<BackendName[]> {
  const present: BackendName[] = [];
  for (const name of backendNames) {
    try {
      present.push(await chooseBackend(name, tensorflowFolder()));
    } catch (error) {
      if (!isFailure(error, 'BACKEND_UNAVAILABLE')) throw error;
    }
  }
  return present;
}
