import type { CodedTensor } from '../../src/compression/coded-tensor.ts';
import { toHalf } from '../../src/entropy-coding/half.ts';
import { seededRandom } from '../../src/support/random.ts';
import { createCompute } from '../../trainer/compute/tensorflow/tensorflow-compute.ts';
import type { Dataset } from '../../trainer/data/dataset.ts';
import { Minibatches } from '../../trainer/data/sampling/minibatches.ts';
import type { Container } from '../../trainer/formats/mur/container.ts';
import { initialParameters } from '../../trainer/models/initial-parameters.ts';
import { modelSpecOf, type Topology } from '../../trainer/models/model-spec.ts';

const BATCH = 32;
const LEVELS = 31;

/** A model that has learned a little of a data set, its kernels rounded to `LEVELS` values and the smallest pruned. */
export async function trainedContainer(topology: Topology, dataset: Dataset, steps: number): Promise<Container> {
  const compute = await createCompute({ topology, backend: 'wasm' });
  const random = seededRandom('trained');
  const parameters = initialParameters(compute.layout, random);
  const gradient = new Float32Array(parameters.length);
  const indices = Uint32Array.from({ length: dataset.train.count }, (_, index) => index);
  const batches = new Minibatches(dataset, indices, BATCH, random.fork('batches'));
  for (let step = 0; step < steps; step++) {
    await compute.gradient(parameters, batches.next(), gradient);
    for (let i = 0; i < parameters.length; i++) parameters[i]! -= 0.1 * gradient[i]!;
  }
  compute.dispose();
  const tensors = modelSpecOf(topology).layout.tensors.map(({ offset, size, role }) => {
    const values = parameters.slice(offset, offset + size);
    return role === 'kernel' ? rounded(values) : values;
  });
  return { model: { name: 'trained', topology }, fingerprint: '0123456789abcdef', tensors };
}

/** To even steps from the least to the largest; what is nearest to zero is pruned. */
function rounded(values: Float32Array): CodedTensor {
  const most = values.reduce((largest, value) => Math.max(largest, Math.abs(value)), 0);
  const step = (2 * most) / (LEVELS - 1);
  const zero = (LEVELS - 1) / 2;
  const codes = Uint8Array.from(values, (value) => {
    const level = zero + Math.round(value / step);
    return level === zero ? 0 : 1 + level;
  });
  return { codes, codebook: Float32Array.from({ length: LEVELS }, (_, level) => toHalf((level - zero) * step)) };
}
