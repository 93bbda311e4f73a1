import { Command } from 'commander';
import { openContainer } from '../peer/machine/container-file.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import type { WritingOptions } from '../src/inference/generate.ts';
import { parseLength, parseSeed, parseTemperature } from './flags.ts';

export const sampleCommand = new Command('sample')
  .description('write text with a trained language model')
  .argument('<file.mur>', 'a trained network, as peers write it')
  .option('--prompt <text>', 'what the text goes on from', '')
  .option('--length <n>', 'how much to write, in tokens: characters, bytes or pieces of words', parseLength, 500)
  .option('--seed <n>', 'one seed gives the same text', parseSeed, 1)
  .option(
    '--temperature <t>',
    'below 1 for likely text, above 1 for surprises, 0 for no chance at all',
    parseTemperature,
    0.8,
  )
  .action(async (file: string, options: WritingOptions) => {
    const container = await openContainer(file);
    setTensorFlowEnvironment();
    // Only here is TensorFlow.js wanted; other commands start without it.
    const { generateText } = await import('../src/inference/generate.ts');
    for await (const text of generateText(container, options, tensorflowFolder())) process.stdout.write(text);
    process.stdout.write('\n');
  });
