import { expect, test } from 'vitest';
import { listTensors } from '../../../loop/client/loop-tensors.ts';
import { OverwriteCheck } from '../../../loop/client/overwrite-check.ts';

/** After a tiny first step, as in a warm-up, a sync moves the weights back and the next step returns them. */
async function afterReturningStep() {
  const w = new Float32Array(64);
  const [weights, overwrites] = [listTensors({ tensors: { w } }), new OverwriteCheck()];
  const move = async (distance: number) => void w.fill(w[0]! + distance);
  const step = (distance: number) => move(distance).then(() => overwrites.check(weights));
  await overwrites.around(weights, () => move(0));
  await step(1e-4);
  await overwrites.around(weights, () => move(-0.01));
  await step(0.0101);
  return step;
}

test('a sync may take back one step of a straight path', async () => {
  await expect((await afterReturningStep())(0.0102)).resolves.toBeUndefined();
});

test('a step that undoes a sync of many steps is refused', async () => {
  await expect((await afterReturningStep())(1e-4)).rejects.toThrow('would undo the training of other peers');
});
