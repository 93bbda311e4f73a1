import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { type MetricName, reaches } from '../../../src/config/metrics.ts';
import type { Minibatch } from '../../../trainer/data/dataset.ts';
import { Evaluator } from '../../../trainer/learner/evaluator.ts';

const COUNT = 400;
const target = { metric: 'accuracy', value: 0.95 } as const;
/** Each sample consists of its own index. */
const samplesOf = (count: number): Minibatch => ({
  count,
  inputs: Float32Array.from({ length: count }, (_, i) => i),
  targets: new Float32Array(count),
});

/** A fake model that misclassifies a given set of samples and counts how many it evaluates. */
function evaluatorOf(metric: MetricName = 'accuracy') {
  const asked: number[] = [];
  const evaluate = async (missing: Float32Array, { count, inputs }: Minibatch, losses?: Float32Array) => {
    asked.push(count);
    const wrong = Float32Array.from(inputs, (sample) => (missing.includes(sample) ? 3 : 0.01));
    losses?.set(wrong);
    const missed = wrong.filter((loss) => loss === 3).length;
    return { loss: 1, accuracy: (count - missed) / count, error: missed / count };
  };
  const samples = { whole: samplesOf(COUNT), subset: samplesOf(50) };
  return { asked, evaluator: new Evaluator({ evaluate }, samples, { ...target, metric }) };
}

const missing = (from: number, to: number) => Float32Array.from({ length: to - from }, (_, i) => from + i);

test('evaluates only the hard samples if the model still misclassifies them', async () => {
  const { asked, evaluator } = evaluatorOf();
  expect(await evaluator.whole(missing(100, 130))).toMatchObject({ whole: true, scores: { accuracy: 0.925 } });
  expect(await evaluator.whole(missing(101, 130))).toMatchObject({ whole: false });
  expect(await evaluator.whole(missing(110, 130))).toMatchObject({ whole: true, scores: { accuracy: 0.95 } });
  expect(asked).toEqual([COUNT, 60, 60, COUNT]);
});

test('exits early only if the model would miss the target on the whole test set', async () => {
  const misses = fc.uniqueArray(fc.integer({ min: 0, max: COUNT - 1 }), { maxLength: 60 });
  await fc.assert(
    fc.property(fc.array(misses, { minLength: 2, maxLength: 6 }), async (networks) => {
      const { evaluator } = evaluatorOf();
      for (const missed of networks) {
        const { scores, whole } = await evaluator.whole(Float32Array.from(missed));
        expect(whole && reaches(scores, target)).toBe((COUNT - missed.length) / COUNT >= target.value);
      }
    }),
  );
});

test('uses the whole test set for other metrics and for models with many errors', async () => {
  const ofError = evaluatorOf('error');
  const ofBeginners = evaluatorOf();
  for (let time = 0; time < 2; time++) {
    expect(await ofError.evaluator.whole(missing(100, 130))).toMatchObject({ whole: true });
    expect(await ofBeginners.evaluator.whole(missing(0, 200))).toMatchObject({ whole: true });
  }
});

test('the final evaluation uses the whole test set', async () => {
  const { evaluator } = evaluatorOf();
  await evaluator.whole(missing(100, 130));
  expect(await evaluator.final(missing(100, 130))).toMatchObject({ whole: true, scores: { accuracy: 0.925 } });
});
