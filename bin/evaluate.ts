import { Command } from 'commander';
import { openModel } from '../api/open-model.ts';
import { formatList, formatPercent, formatQuantity } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import type { Usage } from '../trainer/formats/mur/usage.ts';
import type { TaskEvaluation } from '../trainer/inference/evaluate-path.ts';
import { type TestSetFlags, takesTestSet } from './flags.ts';
import { metricsText, printNotice, printRemarks } from './output.ts';

export const evaluateCommand = takesTestSet(new Command('evaluate'))
  .description('evaluate a trained model on a test set')
  .argument('<file.mur>', 'model file')
  .option('--json', 'print the score as JSON')
  .action(async (file: string, { data, seed, json }: TestSetFlags & { json?: boolean }) => {
    const model = await openModel(file, { onWarning: printNotice });
    const evaluation = await model.evaluate({ path: data, seed, onRemarks: printRemarks });
    const { task: _, ...score } = evaluation;
    const lines = json ? [JSON.stringify(score)] : linesOf(evaluation, model.saved.usage).map(printable);
    process.stdout.write(`${lines.join('\n')}\n`);
  });

function linesOf(evaluation: TaskEvaluation, usage: Usage | undefined): string[] {
  const { task, accuracy, samples, data, backend } = evaluation;
  const testSet = `${formatQuantity(samples, 'sample')} of ${data} (${backend})`;
  if (task === 'classification' && accuracy !== undefined) return [`accuracy ${formatPercent(accuracy)} on ${testSet}`];
  const line = `${metricsText(evaluation)} on ${testSet}`;
  if (task !== 'regression') return [line];
  const targets = formatList(usage?.preparation.outputs ?? ['the targets']);
  return [line, `The error is the mean absolute error in the units of ${targets}.`];
}
