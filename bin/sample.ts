import { Command } from 'commander';
import { openModel } from '../api/open-model.ts';
import type { GenerationSettings } from '../trainer/inference/generate.ts';
import { parseLength, parseSeed, parseTemperature } from './flags.ts';
import { printNotice } from './output.ts';

export const sampleCommand = new Command('sample')
  .description('generate text with a trained language model')
  .argument('<file.mur>', 'model file')
  .option('--prompt <text>', 'text to continue', '')
  .option('--length <n>', 'number of tokens to generate', parseLength, 500)
  .option('--seed <n>', 'random seed; the same seed gives the same text', parseSeed, 1)
  .option('--temperature <t>', 'sampling temperature; 0 selects greedy decoding', parseTemperature, 0.8)
  .action(async (file: string, options: GenerationSettings) => {
    const model = await openModel(file, { onWarning: printNotice });
    for await (const text of model.generate(options)) process.stdout.write(text);
    process.stdout.write('\n');
  });
