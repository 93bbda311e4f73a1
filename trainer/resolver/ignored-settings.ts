/** Finds the settings of a scenario that have no effect on its run. */

import { isDeepStrictEqual } from 'node:util';
import {
  exchangeConfigOf,
  foreignSettingError,
  foreignSettings,
  requireOwnSettings,
} from '../../peer/strategies/exchange-settings.ts';
import { DEFAULT_QUANTIZER, quantizerOf } from '../../src/compression/quantizers/quantizers.ts';
import type { Override } from '../../src/config/overrides.ts';
import { isGossip } from '../../src/config/swarm-config.ts';
import { configError } from '../../src/support/errors.ts';
import { formatCount, formatList } from '../../src/support/format.ts';
import { SMALL_TENSOR_SIZE } from '../compression/model/codebooks.ts';
import { dataSourceOf } from '../data/data-sources.ts';
import { countsBySize } from '../learner/peer-shard.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { optimizerOf } from '../optimizers/optimizers.ts';
import { compressorsOf } from './define-methods.ts';
import type { Scenario, ScenarioDefinition } from './define-scenario.ts';
import { scenarioSchema } from './schema.ts';

export interface IgnoredSettings {
  /** Paths such as `exchange.density`. */
  readonly fields: readonly string[];
  /** Completes the sentence "It has no effect". */
  readonly reason: string;
}

type Section = 'data' | 'training' | 'compression' | 'simulation';

export function ignoredSettings(scenario: Scenario): IgnoredSettings[] {
  const { exchange, peers, mode, training, simulation } = scenario;
  const foreign = foreignSettings(exchange);
  const hasFeeds = exchange.feeds !== undefined && !foreign.includes('feeds');
  const hasUnusedFeeds = hasFeeds && !isGossip({ peers, exchange: exchangeConfigOf(exchange) });
  const all = [
    {
      fields: mode === 'real' ? changedFields(scenario, 'simulation', Object.keys(simulation)) : [],
      reason: 'on real processes, only with --mode simulated',
    },
    {
      fields: foreign.map((field) => `exchange.${field}`),
      reason: 'with this strategy',
    },
    { fields: hasUnusedFeeds ? ['exchange.feeds'] : [], reason: 'without gossip' },
    {
      fields: optimizerOf(training).isNormalized ? [] : changedFields(scenario, 'training', ['beta2']),
      reason: `with the optimizer ${training.optimizer}`,
    },
    ...ignoredByData(scenario),
    ...ignoredByCompression(scenario),
  ];
  return all.filter(({ fields }) => fields.length > 0);
}

/**
 * Throws CONFIG_INVALID if an override has no effect, because the run would not be the experiment that was asked for. A
 * scenario's own fields only get a warning, because they may apply with other flags.
 */
export function requireEffect(scenario: Scenario, overrides: readonly Override[]): void {
  const paths = overrides.map(({ path }) => `${path.join('.')}.`);
  const foreign = foreignSettings(scenario.exchange).find((field) => paths.includes(`exchange.${field}.`));
  if (foreign !== undefined) throw foreignSettingError(scenario.exchange.strategy, foreign);
  for (const { fields, reason } of ignoredSettings(scenario)) {
    const field = fields.find((each) => paths.some((path) => path.startsWith(`${each}.`)));
    if (field !== undefined) throw configError(field, `has no effect ${reason}`, 'remove its --set');
  }
}

/**
 * Throws CONFIG_INVALID if the scenario itself has a setting of another strategy than its own. That is only worth a
 * warning if an override has replaced the strategy.
 */
export function requireOwnExchange(changed: ScenarioDefinition, overrides: readonly Override[]): void {
  const paths = overrides.map(({ path }) => path.join('.'));
  const { data: exchange } = scenarioSchema.shape.exchange.safeParse(changed.exchange);
  if (exchange === undefined || paths.includes('exchange.strategy')) return;
  if (foreignSettings(exchange).some((field) => !paths.includes(`exchange.${field}`))) requireOwnSettings(exchange);
}

/** Returns one sentence for each reason. */
export function ignoredSettingsWarnings(scenario: Scenario): string[] {
  return ignoredSettings(scenario).map(ignoredText);
}

export function ignoredText({ fields, reason }: IgnoredSettings): string {
  return `${formatList([...fields])} ${fields.length === 1 ? 'has' : 'have'} no effect ${reason}`;
}

function ignoredByData(scenario: Scenario): IgnoredSettings[] {
  const { data, peers, exchange } = scenario;
  const given = (...fields: string[]) => changedFields(scenario, 'data', fields);
  if (peers === 1)
    return [{ fields: given('labelsPerPeer', 'dirichlet', 'sizes', 'weighting'), reason: 'with one peer' }];
  const mayCountBySize = countsBySize({ data: { ...data, weighting: 'samples' }, exchange });
  const isPrivate = data.shards === 'own';
  const takesClasses = dataSourceOf(data.kind).options?.includes('classes');
  return [
    { fields: mayCountBySize ? [] : given('weighting'), reason: 'unless trusted peers have shards of different sizes' },
    { fields: isPrivate ? given('labelsPerPeer') : [], reason: 'with private data' },
    {
      fields: isPrivate ? [] : given('testPath', ...(takesClasses ? [] : ['classes'])),
      reason: 'without private data',
    },
  ];
}

function ignoredByCompression(scenario: Scenario): IgnoredSettings[] {
  const { enabled, goal, density, levels, quantizer } = scenario.compression;
  const given = (...fields: string[]) => changedFields(scenario, 'compression', fields);
  if (!enabled && goal === undefined)
    return [{ fields: given(...Object.keys(scenario.compression)), reason: 'unless compression.enabled is true' }];
  const prunes = goal !== undefined || [density].flat().some((each) => each < 1);
  const quantizes =
    goal !== undefined ||
    [levels].flat().some((each) => each !== null) ||
    [quantizer].flat().some((name) => quantizerOf(name).round !== undefined);
  const known = compressorsOf(scenario.compression).flatMap(({ definition }) =>
    Object.keys(definition.parameters ?? {}),
  );
  const unused = Object.keys(scenario.compression.parameters ?? {}).filter((name) => !known.includes(name));
  return [
    { fields: unused.map((name) => `compression.parameters.${name}`), reason: 'with this pruner and quantizer' },
    { fields: enabled ? [] : ['compression.enabled'], reason: 'while compression.goal is set' },
    { fields: scenario.training.l1 > 0 ? [] : given('regularizer'), reason: 'while training.l1 is 0' },
    { fields: prunes ? [] : given('pruner'), reason: 'at a density of 1' },
    { fields: quantizes ? [] : given('quantizer'), reason: 'while compression.levels is null' },
    { fields: prunes || quantizes ? [] : given('distillation'), reason: 'on a dense model' },
  ];
}

/** Returns the paths of those of a section's fields that do not have their defaults. */
function changedFields(scenario: Scenario, section: Section, fields: readonly string[]): string[] {
  const defaults: Record<string, unknown> = scenarioSchema.shape[section].parse({});
  const values: Record<string, unknown> = scenario[section];
  return fields
    .filter((field) => !isDeepStrictEqual(values[field], defaults[field]))
    .map((field) => `${section}.${field}`);
}

/** Returns a sentence if no tensor of the model is large enough for the chosen quantizer. */
export function unusedQuantizerWarnings({
  compression: { enabled, levels, quantizer = [] },
  model,
}: Manifest): string[] {
  const hasCodebooks = [quantizer].flat().some((name) => name !== DEFAULT_QUANTIZER && !quantizerOf(name).round);
  if (!enabled || levels === null || !hasCodebooks) return [];
  if (modelSpecOf(model.topology).layout.tensors.some(({ size }) => size >= SMALL_TENSOR_SIZE)) return [];
  const reason = `on this model, because tensors with fewer than ${formatCount(SMALL_TENSOR_SIZE)} weights always use k-means`;
  return [ignoredText({ fields: ['compression.quantizer'], reason })];
}
