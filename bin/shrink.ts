import { Command } from 'commander';
import { openContainer } from '../peer/machine/container-file.ts';
import { budgetSearches, budgetSearchOf } from '../src/compression/budgets/budget-searches.ts';
import { encodeContainer } from '../src/formats/mur/encode-container.ts';
import { formatBytes, formatCount, formatScore } from '../src/support/format.ts';
import { printable } from '../src/support/printable.ts';
import { parseLoss } from './flags.ts';
import { dataOption, type JudgingFlags, judgeComponents, seedOption } from './judging.ts';
import { writeFileAt } from './plan-files.ts';

interface ShrinkFlags extends JudgingFlags {
  loss: number;
  search?: string;
  out: string;
  json?: boolean;
}

export const shrinkCommand = new Command('shrink')
  .description('make a trained network smaller, at a loss of accuracy that you allow')
  .argument('<file.mur>', 'a trained network, as peers write it')
  .addOption(dataOption)
  .option(
    '--loss <points>',
    'accuracy that may be lost, in percentage points; of other tasks hundredths of their loss',
    parseLoss,
    0.2,
  )
  .option(
    '--search <name>',
    `how to choose what each tensor may lose: ${[...budgetSearches.keys()].join(', ')}; the last two take longer`,
    parseSearch,
  )
  .requiredOption('--out <path>', 'the file to write')
  .addOption(seedOption)
  .option('--json', 'print size and accuracy as JSON')
  .action(async (file: string, { loss, search, out, json, ...judging }: ShrinkFlags) => {
    const container = await openContainer(file);
    const components = await judgeComponents(judging);
    // Only here is TensorFlow.js wanted; other commands start without it.
    const { shrinkContainer } = await import('../src/inference/evaluate.ts');
    const {
      container: smaller,
      metric,
      score,
      scoreBefore,
      samples,
    } = await shrinkContainer(container, { loss: loss / 100, search }, components);
    const content = encodeContainer(smaller);
    await writeFileAt(out, content);
    const bytes = content.length;
    const scores = { [`${metric}Before`]: scoreBefore, [metric]: score };
    const report = { samples, ...scores, bytesBefore: container.bytes, bytes };
    const others = `${formatCount(samples)} samples that did not choose`;
    const [now, before] = [formatScore(score, metric), formatScore(scoreBefore, metric)];
    const words = [
      `${out} has ${formatBytes(bytes)}, ${(container.bytes / bytes).toFixed(2)} times less than ${file}`,
      metric === 'accuracy'
        ? `${now} of ${others} are recognized, ${before} before`
        : `${metric} ${now} on ${others}, ${before} before`,
    ];
    process.stdout.write(`${json ? JSON.stringify(report) : words.map(printable).join('\n')}\n`);
  });

function parseSearch(text: string): string {
  return budgetSearchOf(text).name;
}
