import { layers, type ModelCompileArgs, sequential } from '@tensorflow/tfjs-layers';
import { beforeAll, expect, test } from 'vitest';
import { requireLossOfTask } from '../../../trainer/resolver/compiled-loss.ts';
import { resolveScenario } from '../../../trainer/resolver/define-scenario.ts';
import { modelOf } from '../../../trainer/resolver/model.ts';
import { useCpuBackend } from '../../support/cpu-backend.ts';

beforeAll(useCpuBackend);

function resolved(loss: ModelCompileArgs['loss']) {
  const model = sequential({ layers: [layers.dense({ inputShape: [784], units: 10 })] });
  model.compile({ optimizer: 'sgd', loss });
  return modelOf(resolveScenario({ name: 'compiled', model, limits: { samples: 100 } }), process.cwd());
}

test("a model may be compiled with its task's loss", async () => {
  await resolved('categoricalCrossentropy');
  await resolved(['sparseCategoricalCrossentropy']);
  requireLossOfTask('binaryCrossentropy', 'classification', 1);
  requireLossOfTask('meanSquaredError', 'regression', 1);
});

test.each<[ModelCompileArgs['loss'], RegExp]>([
  ['hinge', /the loss hinge.*classification task.*own loop/],
  [(labels) => labels, /a loss function.*remove the call of compile/],
  ['meanSquaredError', /set task.name=regression/],
  ['binaryCrossentropy', /set task.name=labels/],
])('another loss is refused (%#)', async (loss, expected) => {
  await expect(resolved(loss)).rejects.toThrow(expected);
});
