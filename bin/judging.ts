import { Option } from 'commander';
import { setTensorFlowEnvironment, tensorflowFolder } from '../peer/machine/tensorflow-home.ts';
import { loadTestSet } from '../src/data/load.ts';
import type { JudgeComponents } from '../src/inference/evaluate.ts';
import { nodeDisk } from '../src/support/disk.ts';
import { parseSeed } from './flags.ts';

/** What names the test set that judges a replica. */
export interface JudgingFlags {
  data: string;
  seed: number;
}

export const dataOption = new Option(
  '--data <folder>',
  'a folder or file with the test data, or "digits" for generated ones',
).makeOptionMandatory();
export const seedOption = new Option('--seed <n>', 'that of the run, from which its digits were generated')
  .argParser(parseSeed)
  .default(1);

/** The test set that the flags name, and where the backends are; readies the process for them. */
export async function judgeComponents({ data, seed }: JudgingFlags): Promise<JudgeComponents> {
  const dataset = await loadTestSet(data, seed, nodeDisk, '--data');
  setTensorFlowEnvironment();
  return { dataset, tensorflowFolder: tensorflowFolder() };
}
