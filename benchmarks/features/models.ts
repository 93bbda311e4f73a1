import { existsSync, globSync } from 'node:fs';
import { copyFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { type Bench, MURMUR } from './bench.ts';

export const SCENARIO = resolve('benchmarks/features/scenario.ts');

/** The models of `scenario.ts`, with their descriptions. */
export const MODELS = {
  'small-mlp': 'MLP of 0.16 M',
  'large-mlp': 'MLP of 4.8 M',
  cnn: 'CNN',
  separable: 'depthwise CNN',
  'small-gpt': 'GPT of 0.37 M',
  'large-gpt': 'GPT of 13 M',
};
export type ModelName = keyof typeof MODELS;
export const MLPS = ['small-mlp', 'large-mlp'] as const;
export const GPTS = ['small-gpt', 'large-gpt'] as const;
export const PRUNED_DENSITY = 0.1;

/** The variables that configure the scenario. */
export function scenarioVariables(bench: Bench, model: ModelName, steps: number): NodeJS.ProcessEnv {
  return { MODEL: model, STEPS: `${steps}`, TEXT: bench.text };
}

/** Returns the file of a briefly trained model. A pruned one also has 16 levels. */
export async function trainedModel(
  bench: Bench,
  model: ModelName,
  kind: 'dense' | 'pruned' = 'dense',
): Promise<string> {
  const name = `${kind}-${model}`;
  if (!existsSync(bench.path(`${name}.mur`))) {
    const variables = scenarioVariables(bench, model, model.endsWith('gpt') ? 1 : 100);
    const density = kind === 'pruned' ? { DENSITY: `${PRUNED_DENSITY}` } : {};
    await bench.run([...MURMUR, 'run', SCENARIO, '--out', name], { ...variables, ...density });
    const [file] = globSync(`${name}/*/replicas/0.mur`, { cwd: bench.folder });
    await copyFile(bench.path(file!), bench.path(`${name}.mur`));
  }
  return `${name}.mur`;
}
