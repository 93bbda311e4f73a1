import { expect, test } from 'vitest';
import { digitsDataset } from '../../../trainer/data/builtin/digits.ts';
import { modelAtFault, requireMatchingShapes } from '../../../trainer/data/check-sample-shape.ts';
import { topologyOf } from '../../../trainer/models/zoo.ts';

const digits = digitsDataset({ seed: 1, train: 10, test: 10 });

test('a model with the wrong input shape is refused with the field to fix', () => {
  expect(() => requireMatchingShapes(topologyOf('mlp-100').topology, digits, modelAtFault)).not.toThrow();
  expect(() => requireMatchingShapes(topologyOf('cifar10-cnn').topology, digits, modelAtFault)).toThrow(
    /^model: the digits data needs 784 inputs and 10 outputs, but the model has 3072 inputs and 10 outputs; /,
  );
});
