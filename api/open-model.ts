import { MurmurError } from '../src/support/errors.ts';
import type { OpenCompute } from '../trainer/inference/evaluate.ts';
import type { EvaluateInit } from '../trainer/inference/evaluate-path.ts';
import type { GenerationSettings } from '../trainer/inference/generate.ts';
import type { BackendOptions } from '../trainer/inference/inference-backend.ts';
import type { MemorySamples } from '../trainer/inference/memory-samples.ts';
import type { PredictedRow } from '../trainer/inference/prediction.ts';
import { SavedModel } from '../trainer/inference/saved-model.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { probeBackend, setTensorFlowEnvironment, tensorflowFolder } from '../trainer/machine/tensorflow-home.ts';

/** Kept, because even a repeated `import` takes as long as a small model's prediction. */
let prediction: typeof import('../trainer/inference/predict.ts') | undefined;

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
  const saved = new SavedModel(await openContainer(file), options);
  return {
    saved,
    usage: saved.effectiveUsage,
    async predictEach(source: string | MemorySamples, take: (row: PredictedRow) => void) {
      prediction ??= await import('../trainer/inference/predict.ts');
      return prediction.predict(saved, source, take);
    },
    async *generate(settings: GenerationSettings) {
      const { generateText } = await import('../trainer/inference/generate.ts');
      yield* generateText(saved, settings);
    },
    async evaluate(init: EvaluateInit) {
      const { evaluatePath } = await import('../trainer/inference/evaluate-path.ts');
      return evaluatePath(saved, init);
    },
  };
}
