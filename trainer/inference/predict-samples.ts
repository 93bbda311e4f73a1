import { countProgress } from '../../src/support/progress.ts';
import type { Usage } from '../formats/mur/usage.ts';
import { elementCount } from '../models/layers/layer.ts';
import { asTwoLogits } from '../tasks/binary-logit.ts';
import type { Task } from '../tasks/task.ts';
import { answerOf, type PredictedRow, type PredictionScore } from './prediction.ts';
import { batchSizeOf, type Predictor } from './predictor.ts';
import type { InputSamples } from './samples.ts';
import { ScoreSums } from './score-sums.ts';

const NO_OUTPUTS = new Float32Array(0);

/** Runs inference on samples, and scores the model on those that have a target. */
export async function predictSamples(
  predictor: Predictor,
  samples: InputSamples,
  { usage, task }: { readonly usage: Usage; readonly task: Task },
  take: (row: PredictedRow) => void,
): Promise<PredictionScore> {
  const size = elementCount(predictor.spec.inputShape);
  const width = elementCount(predictor.spec.outputShape);
  const batchSize = Math.min(batchSizeOf(predictor), samples.count);
  const sums = new ScoreSums(task);
  let scored = 0;
  let targets = 0;
  const inputs = new Float32Array(batchSize * size);
  const idName = samples.ids?.name ?? 'row';
  const overflowed: string[] = [];
  using progress = countProgress('predicting', 'sample', samples.count);
  for (let from = 0; from < samples.count; from += batchSize) {
    const end = Math.min(from + batchSize, samples.count);
    /** The position in the batch of each sample that could be read. */
    const positions = new Map<number, number>();
    for (let index = from; index < end; index++) {
      if (samples.read(index, inputs, positions.size * size)) positions.set(index, positions.size);
    }
    const batch = { count: positions.size, inputs: inputs.subarray(0, positions.size * size) };
    const batchOutputs = batch.count === 0 ? NO_OUTPUTS : await predictor.outputs(batch);
    for (let index = from; index < end; index++) {
      const name = samples.name(index);
      const id = samples.ids?.values[index] ?? name;
      const position = positions.get(index);
      const raw = position === undefined ? null : batchOutputs.subarray(position * width, (position + 1) * width);
      const outputs = raw !== null && task.name === 'classification' && width === 1 ? asTwoLogits(raw) : raw;
      if (outputs === null || !outputs.every(Number.isFinite)) {
        if (outputs !== null) overflowed.push(name);
        take({ idName, id, name, prediction: null, outputs: NO_OUTPUTS });
        continue;
      }
      const right = samples.right(index);
      take({ idName, id, name, prediction: { name, ...answerOf(usage, outputs, right) }, outputs });
      if (right === null) continue;
      sums.add(task.scores(outputs, new Float32Array(right)));
      scored++;
      targets += right.length;
    }
    progress.advance(end - from);
  }
  const warnings = [...(samples.warnings ?? [])];
  if (overflowed.length > 0) {
    const many = `${overflowed.length} of ${samples.count} samples (first: ${overflowed[0]})`;
    warnings.push(`${many} have no prediction because the model's output is not finite; check them for extreme values`);
  }
  return { ...(scored > 0 && sums.per(targets)), scored, notes: samples.notes, warnings };
}
