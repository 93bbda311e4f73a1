import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';

const constantIn = (path: string, name: string) =>
  Number(new RegExp(`^(?:export )?(?:const )?${name} = ([\\d.]+);?$`, 'm').exec(readFileSync(path, 'utf8'))![1]);

test.each([
  ['MEAN_RATE', 'peer/sync/variates/gradient-corrector.ts', '_core/control_variates.py'],
  ['POWER_ITERATIONS', 'peer/sync/variates/gradient-corrector.ts', '_core/control_variates.py'],
  ['GROWTH_FACTOR', 'loop/sidecar/guards/step-monitor.ts', '_torch/step_size.py'],
  ['MIN_WEIGHT_SCALE', 'peer/accumulator/guards/step-size.ts', '_core/samples.py'],
])('the Python clients have the same %s', (name, typescript, python) => {
  expect(constantIn(`python/src/murmuration/${python}`, name)).toBe(constantIn(typescript, name));
});
