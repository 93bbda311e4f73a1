import { isTrainable, trainableLayout } from '../../src/config/variable-layout.ts';
import { configError } from '../../src/support/errors.ts';
import { formatBytes } from '../../src/support/format.ts';
import { seededRandom } from '../../src/support/random.ts';
import { budgetOf } from '../compression/model/budget.ts';
import { CompressedModel } from '../compression/model/compressed-model.ts';
import type { CompressionBudget } from '../compression/model/model-compressor.ts';
import type { Usage } from '../formats/mur/usage.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { fileSizer } from './model-file.ts';

/** Compresses random weights to each size goal. Throws CONFIG_INVALID if they do not fit, or if none of them remains. */
export function requireReachableSizes(manifest: Manifest, usage: Usage | undefined): void {
  const checked = new Set<string>();
  for (let shard = 0; manifest.compression.goal !== undefined && shard < manifest.peers; shard++) {
    const whole = budgetOf(manifest, shard);
    const budget = whole?.student?.budget ?? whole;
    const key = JSON.stringify(budget);
    if (budget?.bytes !== undefined && !checked.has(key)) requireReachable(manifest, usage, budget);
    checked.add(key);
  }
}

function requireReachable(manifest: Manifest, usage: Usage | undefined, budget: CompressionBudget): void {
  const { layout: all } = modelSpecOf(manifest.model.topology);
  const layout = trainableLayout(all);
  const sizeOf = fileSizer(manifest, usage, budget.coder);
  const random = seededRandom('size goal');
  const weights = Float32Array.from({ length: layout.size }, () => random.normal());
  // The other pruners need gradients or activations.
  const model = new CompressedModel(layout, { ...budget, pruner: undefined }, sizeOf);
  model.refresh(weights, 1);
  const hasWeights = model.kept()!.every(({ length }, index) => length > 0 || layout.tensors[index]!.role !== 'kernel');
  if (hasWeights && model.isFinished(weights)) return;

  const frozen = all.tensors.reduce((sum, slot) => sum + (slot.frozen && !isTrainable(slot) ? 4 * slot.size : 0), 0);
  const share = frozen > 0 ? `, of which the frozen tensors take ${formatBytes(frozen)}` : '';
  const least = formatBytes(sizeOf(model.tensors(weights)));
  const remedies = [frozen > 0 && 'unfreeze layers', budget.levels === null && 'set compression.levels'];
  throw configError(
    'compression.goal',
    `${formatBytes(budget.bytes!)} is too small, because the file needs about ${least} without its weights${share}`,
    `${['raise the goal', ...remedies].filter(Boolean).join(', ')}, or use a smaller model`,
  );
}
