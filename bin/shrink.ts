import { Command } from 'commander';
import { openCompute } from '../api/open-model.ts';
import { formatBytes, formatQuantity, formatScore } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { nodeDisk } from '../src/system/disk.ts';
import { requireReplaceable } from '../src/system/save-files.ts';
import { budgetSearches, budgetSearchOf } from '../trainer/compression/budgets/budget-searches.ts';
import { loadTestSet } from '../trainer/data/load.ts';
import { encodeContainer } from '../trainer/formats/mur/encode-container.ts';
import { referenceOf } from '../trainer/formats/mur/usage-of.ts';
import { openContainer } from '../trainer/machine/container-file.ts';
import { parseLoss, type TestSetFlags, takesTestSet } from './flags.ts';
import { printNotice } from './output.ts';
import { saveOutput } from './save-output.ts';

interface ShrinkFlags extends TestSetFlags {
  loss: number;
  search?: string;
  out: string;
  json?: boolean;
}

export const shrinkCommand = takesTestSet(new Command('shrink'))
  .description('compress a trained model within an accuracy budget')
  .argument('<file.mur>', 'model file')
  .option(
    '--loss <points>',
    'allowed drop in accuracy, in percentage points; for other tasks, the allowed rise in loss, in hundredths',
    parseLoss,
    0.2,
  )
  .option(
    '--search <name>',
    `how to divide the budget among tensors: ${[...budgetSearches.keys()].join(', ')} (the last two are slower)`,
    parseSearch,
  )
  .requiredOption('--out <path>', 'output file')
  .option('--json', 'print size and accuracy as JSON')
  .action(async (file: string, { loss, search, out, json, data, seed }: ShrinkFlags) => {
    // Checked first, because the search takes long.
    requireReplaceable(out, { field: '--out', inputs: [file, data] });
    const container = await openContainer(file);
    const dataset = await loadTestSet(data, seed, nodeDisk, '--data', referenceOf(container));
    const components = { dataset, openCompute: openCompute({ onWarning: printNotice }) };
    // Imported lazily to keep `murmur --help` fast.
    const { shrinkContainer } = await import('../trainer/inference/evaluate.ts');
    const {
      container: smaller,
      metric,
      score,
      scoreBefore,
      samples,
    } = await shrinkContainer(container, { loss: loss / 100, search }, components);
    if (smaller.tensors === container.tensors)
      printNotice(
        `the model stays as it is, because the test set is too small to measure a loss of ${loss}; raise --loss`,
      );
    const content = encodeContainer(smaller);
    await saveOutput([[out, content]]);
    const bytes = content.length;
    const scores = { [`${metric}Before`]: scoreBefore, [metric]: score };
    const report = { samples, ...scores, bytesBefore: container.bytes, bytes };
    const words = [
      `saved ${out}: ${formatBytes(bytes)}, ${(container.bytes / bytes).toFixed(2)} times smaller than ${file}`,
      `${metric} ${formatScore(score, metric)} on ${formatQuantity(samples, 'held-out sample')} ` +
        `(${formatScore(scoreBefore, metric)} before)`,
    ];
    process.stdout.write(`${json ? JSON.stringify(report) : words.map(printable).join('\n')}\n`);
  });

function parseSearch(text: string): string {
  return budgetSearchOf(text).name;
}
