import { expect, test, vi } from 'vitest';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { modelSpecOf } from '../../../trainer/models/model-spec.ts';
import { trainedContainer } from '../../support/trained-container.ts';

test('a second copy of the package on the same TensorFlow.js does not change what the first one trains', async () => {
  const dense = (units: number, config: object) => ({ class_name: 'Dense', config: { units, ...config } });
  const layers = [dense(8, { activation: 'relu', batch_input_shape: [null, 784] }), dense(10, {})];
  const { topology } = modelSpecOf({ class_name: 'Sequential', config: { layers } });
  const train = () => trainedContainer(topology, digitsDataset({ seed: 1, train: 100, test: 10 }), 5);
  const alone = await train();

  vi.resetModules();
  const copy = await import('../../../trainer/compute/backends.ts');
  await copy.chooseBackend('wasm');
  expect(await train()).toEqual(alone);
});
