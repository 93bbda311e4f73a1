import { openContainer } from '../peer/machine/container-file.ts';
import { probeBackend, setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import type { BackendName } from '../src/compute/compute.ts';
import type { EvaluateInit } from '../src/inference/evaluate-path.ts';
import type { GenerationSettings } from '../src/inference/generate.ts';
import type { MemorySamples } from '../src/inference/memory-samples.ts';
import type { OpenCompute } from '../src/inference/predict-samples.ts';
import type { PredictedRow } from '../src/inference/prediction.ts';
import { usageOf } from '../src/inference/usage-of.ts';
import { MurmurError } from '../src/support/errors.ts';

interface BackendOptions {
  readonly backend?: BackendName | undefined;
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Returns a function that loads models on this machine's backends. It selects a backend once and then reuses it. */
export function openCompute({ backend, onWarning = () => {} }: BackendOptions): OpenCompute {
  let selected = backend ?? null;
  return async (topology, task) => {
    // The environment must be set before TensorFlow.js loads.
    setTensorFlowEnvironment();
    const { createCompute } = await import('../src/compute/tensorflow-compute.ts');
    const compute = await createCompute({
      topology,
      task,
      backend: selected,
      tensorflowFolder: tensorflowFolder(),
      probe: probeBackend,
      onFallback: onWarning,
    });
    selected = compute.backend;
    return compute;
  };
}

/** Opens a model file for streaming inference. Both `loadModel` and the commands build on this. Throws FILE_INVALID. */
export async function openModel(file: string | null | undefined, options: BackendOptions) {
  if (typeof file !== 'string') {
    const problem = 'expected the path of a .mur file';
    const hint = "a peer that did not finish has no file, so check the peer's ending in the summary";
    throw new MurmurError({ code: 'FILE_INVALID', file: String(file), field: 'file', problem, hint });
  }
  const container = await openContainer(file);
  const open = openCompute(options);
  return {
    container,
    usage: usageOf(container),
    async predictEach(source: string | MemorySamples, take: (row: PredictedRow) => void) {
      const { predict } = await import('../src/inference/predict.ts');
      return predict(container, source, open, take);
    },
    async *generate(settings: GenerationSettings) {
      const { generateText } = await import('../src/inference/generate.ts');
      yield* generateText(container, settings, open);
    },
    async evaluate(init: Omit<EvaluateInit, 'openCompute'>) {
      const { evaluatePath } = await import('../src/inference/evaluate-path.ts');
      return evaluatePath(container, { ...init, openCompute: open });
    },
  };
}
