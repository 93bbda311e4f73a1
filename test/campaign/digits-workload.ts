import { seededRandom } from '../../src/support/random.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import { digitsDataset } from '../../trainer/data/builtin/digits.ts';
import { evaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import type { Workload } from './workload.ts';

const SAMPLES = { train: 200, test: 20 };

/** Real gradients of a tiny model. The campaign tests the protocol, not the quality of training. */
export async function digitsWorkload(): Promise<Workload> {
  await chooseBackend('wasm');
  const { topology } = modelSpecOf({
    class_name: 'Sequential',
    config: {
      layers: [
        { class_name: 'InputLayer', config: { batch_input_shape: [null, 784] } },
        { class_name: 'Dense', config: { units: 2, activation: 'relu' } },
        { class_name: 'Dense', config: { units: 10, activation: 'linear' } },
      ],
    },
  });
  const dataset = digitsDataset({ seed: 1, ...SAMPLES });
  return {
    components: {
      compute: await createCompute({ topology: { ...topology }, backend: 'wasm' }),
      dataset,
      samples: evaluationSamples(dataset, SAMPLES.test, seededRandom(1)),
    },
    subject: {
      topology,
      data: { kind: 'digits', path: null, ...SAMPLES, labelsPerPeer: null },
      batch: 2,
      rate: 0.01,
      // Dense updates have 6,400 bytes, and sparse ones a few hundred.
      frameBytes: 1_280,
    },
  };
}
