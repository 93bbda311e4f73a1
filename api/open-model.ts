import type { BackendName } from '../src/config/backends.ts';
import { MurmurError } from '../src/support/errors.ts';
import type { EvaluateInit } from '../trainer/inference/evaluate-path.ts';
import type { GenerationSettings } from '../trainer/inference/generate.ts';
import type { MemorySamples } from '../trainer/inference/memory-samples.ts';
import type { OpenCompute } from '../trainer/inference/predict-samples.ts';
import type { PredictedRow } from '../trainer/inference/prediction.ts';
import { usageOf } from '../trainer/inference/usage-of.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { probeBackend, setTensorFlowEnvironment, tensorflowFolder } from '../trainer/machine/tensorflow-home.ts';

interface BackendOptions {
  readonly backend?: BackendName | undefined;
  readonly onWarning?: ((message: string) => void) | undefined;
}

/** Returns a function that loads models on this machine's backends. It selects a backend once and then reuses it. */
export function openCompute({ backend, onWarning = () => {} }: BackendOptions): OpenCompute {
  let selected = backend ?? null;
  return async (topology, task) => {
    // The environment must be set before TensorFlow.js loads.
    const showOtherGpus = setTensorFlowEnvironment();
    const { createCompute } = await import('../trainer/compute/tensorflow/tensorflow-compute.ts');
    const compute = await createCompute({
      topology,
      task,
      backend: selected,
      tensorflowFolder: tensorflowFolder(),
      probe: probeBackend,
      onFallback: onWarning,
    }).finally(showOtherGpus);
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
      const { predict } = await import('../trainer/inference/predict.ts');
      return predict(container, source, open, take);
    },
    async *generate(settings: GenerationSettings) {
      const { generateText } = await import('../trainer/inference/generate.ts');
      yield* generateText(container, settings, open);
    },
    async evaluate(init: Omit<EvaluateInit, 'openCompute'>) {
      const { evaluatePath } = await import('../trainer/inference/evaluate-path.ts');
      return evaluatePath(container, { ...init, openCompute: open });
    },
  };
}
