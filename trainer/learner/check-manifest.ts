import { MAX_WATCHED } from '../../peer/accumulator/guards/poisoning-detector.ts';
import { foreignSettingError, type GivenExchange } from '../../peer/strategies/exchange-settings.ts';
import { strategyNamed } from '../../peer/strategies/registry.ts';
import { quantizerOf } from '../../src/compression/quantizers/quantizers.ts';
import { codersNamed } from '../../src/compression/tensor-coders/tensor-coders.ts';
import { configError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { budgetOf } from '../compression/model/budget.ts';
import { fileGoal } from '../compression/model/file-goal.ts';
import { prunerOf } from '../compression/pruners/pruners.ts';
import { requireKnownOptions } from '../data/data-sources.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';
import { regularizerOf } from '../optimizers/regularizers.ts';
import { tasks } from '../tasks/tasks.ts';

/** Throws CONFIG_INVALID if a manifest or scenario names an unknown task, optimizer, strategy or compression method. */
export function requireKnownParts({
  peers,
  data,
  training,
  exchange,
  compression,
  task,
}: Pick<Manifest, 'peers' | 'training' | 'compression'> & {
  readonly exchange: GivenExchange;
  readonly data: Omit<Manifest['data'], 'path'>;
  readonly task?: { readonly name: string | null } | undefined;
}): void {
  if (task?.name) lookUpRegistered(tasks, task.name, 'task.name');
  requireKnownOptions(data);
  requireOneSplit(data);
  optimizerOf(training);
  for (const goal of [compression.goal ?? []].flat()) fileGoal(goal);
  for (const name of [compression.pruner].flat()) prunerOf(name);
  for (const name of [compression.quantizer].flat()) quantizerOf(name);
  for (const name of [compression.regularizer].flat()) regularizerOf(name);
  for (const name of [compression.coder].flat()) codersNamed(name);
  const { allowsUntrusted } = strategyNamed(exchange.strategy);
  if (!exchange.untrusted) return;
  if (!allowsUntrusted) throw foreignSettingError(exchange.strategy, 'untrusted');
  if (peers > MAX_WATCHED) {
    const problem = `supports at most ${MAX_WATCHED} peers, because each peer monitors all others`;
    const hint = 'use fewer peers, or set exchange.untrusted to false';
    throw configError('exchange.untrusted', problem, hint);
  }
}

function requireOneSplit({ shards, labelsPerPeer, ...data }: Omit<Manifest['data'], 'path'>): void {
  const field = (['dirichlet', 'sizes'] as const).find((name) => data[name] !== undefined);
  if (field === undefined || (shards !== 'own' && labelsPerPeer === null)) return;
  const problem = `cannot be combined with ${shards === 'own' ? 'private data' : 'data.labelsPerPeer'}`;
  throw configError(`data.${field}`, problem, 'remove one of them');
}

/** Throws CONFIG_INVALID if a pruner or quantizer is incompatible with the model or with the other settings. */
export function requirePrunable({
  peers,
  model,
  compression,
}: Pick<Manifest, 'peers' | 'model' | 'compression'>): void {
  if (!compression.enabled) return;
  for (let shard = 0; shard < peers; shard++) {
    const budget = budgetOf({ compression, model }, shard)!;
    const { bytes, density, quantizer } = budget.student?.budget ?? budget;
    if (!quantizerOf(quantizer).round || (density === 1 && bytes === undefined)) continue;
    const problem = `${quantizer} cannot be combined with pruning`;
    const hint = 'set compression.density to 1 and remove compression.goal, or choose another quantizer';
    throw configError('compression.quantizer', problem, hint);
  }
  const { pruner, quantizer } = compression;
  const parts = [
    ...[pruner].flat().map((name) => ({ kind: 'pruner', part: prunerOf(name) })),
    ...[quantizer].flat().map((name) => ({ kind: 'quantizer', part: quantizerOf(name) })),
  ];
  for (const { kind, part } of parts) {
    const lacking = part.unmetRequirement?.(modelSpecOf(model.topology).layout) ?? null;
    if (lacking === null) continue;
    const problem = `${part.name} needs ${lacking}, which ${model.name} does not have`;
    const hint = `choose another ${kind} or another model`;
    throw configError(`compression.${kind}`, problem, hint);
  }
}
