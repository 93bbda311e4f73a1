import type { Compute } from '../../trainer/compute/compute.ts';
import { classificationFields, type Dataset, type Minibatch, type Split } from '../../trainer/data/dataset.ts';
import type { EvaluationSamples } from '../../trainer/data/sampling/evaluation-samples.ts';
import { modelSpecOf } from '../../trainer/models/model-spec.ts';
import type { Workload } from './workload.ts';

const denseLayer = (inputs: number, units: number) =>
  modelSpecOf({
    class_name: 'Sequential',
    config: {
      layers: [
        { class_name: 'InputLayer', config: { batch_input_shape: [null, inputs] } },
        { class_name: 'Dense', config: { units, activation: 'linear' } },
      ],
    },
  });

/** The size of the training set. One epoch is longer than any peer's run. */
const SAMPLES = 512;
/** The number of nonzero entries per gradient. */
const ENTRIES = 6;
const MAX_VALUE = 64;

/** Creates samples whose only feature is their index. */
const numbered = (count: number): Split => ({
  count,
  labels: new Int32Array(count),
  read: (index, into, offset) => {
    into[offset] = index;
  },
});
const dataset: Dataset = {
  name: 'numbers',
  sampleShape: [1],
  ...classificationFields(6),
  digest: null,
  train: numbered(SAMPLES),
  test: numbered(1),
};
const oneSample: Minibatch = { count: 1, inputs: new Float32Array(1), targets: new Float32Array(1) };
const samples: EvaluationSamples = { whole: oneSample, subset: oneSample };

/**
 * A fake backend that takes microseconds per step. Its gradients are sparse integers derived from the index of the
 * minibatch's first sample. Half of the entries fall in the first eight positions, so that peers' updates overlap.
 */
const compute: Omit<Compute, 'layout'> = {
  backend: 'cpu',
  gradient: async (_parameters, batch, into) => {
    into.fill(0);
    let bits = scrambled(batch.inputs[0]! + 1);
    for (let entry = 0; entry < ENTRIES; entry++) {
      bits = scrambled(bits);
      const position = (bits >>> 16) % (entry % 2 === 0 ? 8 : into.length);
      into[position] = (bits % MAX_VALUE) | 1;
    }
    return 1;
  },
  loss: async () => 1,
  evaluate: async () => ({ accuracy: 0, loss: 1 }),
  outputs: async () => new Float32Array(1),
  layerInputs: async () => ({ count: 1, shape: [1], values: new Float32Array(1) }),
  measure: async () => {},
  dispose: () => {},
};

const workloadOf = (model: ReturnType<typeof denseLayer>, frameBytes: number): Workload => ({
  components: { compute: { ...compute, layout: model.layout }, dataset, samples },
  subject: {
    topology: model.topology,
    data: { kind: 'digits', path: null, train: SAMPLES, test: 1, labelsPerPeer: null },
    batch: 1,
    rate: null,
    frameBytes,
  },
});

/** Tensors of 48 and 6 entries are just enough to exercise partitions, tensor boundaries and sparse positions. */
export const syntheticWorkload: Workload = {
  ...workloadOf(denseLayer(8, 6), 64),
  streamed: workloadOf(denseLayer(256, 128), 1100),
};

/** MurmurHash3's 32-bit finalizer (Appleby 2011). */
function scrambled(key: number): number {
  let h = key | 0;
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return h ^ (h >>> 16);
}
