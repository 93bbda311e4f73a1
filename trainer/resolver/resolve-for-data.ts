import { type Dataset, sampleSize } from '../data/dataset.ts';
import { nullOnFailure } from '../data/read-file.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import { dataSpecOf, openAt, openScenarioData, privateDataFolders } from './data.ts';
import { withSavedModel } from './data-defaults.ts';
import { expandShorthands, resolveOverridden, type Scenario, type ScenarioDefinition } from './define-scenario.ts';
import { modelOf } from './model.ts';
import { nonlinearity } from './nonlinearity.ts';
import type { ModelSource } from './schema.ts';

const TABULAR_KINDS: readonly string[] = ['table', 'arrays'];
const TABULAR_MODEL = 'linear-mlp-64';

/**
 * Nearly every gradient's norm exceeds `clipNorm`, which makes this normalized SGD. No outlier can make it diverge, and
 * the weight decay, which is not clipped, regularizes in proportion to the noise in the targets. These defaults do not
 * depend on `limits`, because a run can be resumed with other limits.
 */
const TRAINING = { learningRate: 2, clipNorm: 0.1 };

/** Factors on the weight decay, tuned for each model. Other models use 1. */
const DECAY_FACTORS = new Map<ModelSource, number>([
  [TABULAR_MODEL, 0.6],
  ['mlp-64', 2],
]);

/**
 * The optimizer defaults only work together. A scenario that sets one of these fields gets the general defaults for the
 * others.
 */
const OPTIMIZER_FIELDS = ['optimizer', 'learningRate', 'momentum', 'clipNorm'] as const;

/**
 * A tight staleness bound. A step of a small model is faster than a message, so peers would otherwise run far ahead of
 * each other and overshoot.
 */
const STALENESS = 4;

/**
 * Small models use a high density. Frame overhead is a large part of their updates, so sending less would only delay
 * learning.
 */
const SMALL_MODEL_EXCHANGE = { partitions: 1, density: 0.25 };
const MAX_SMALL_MODEL_PARAMETERS = 100_000;

/** The maximum number of input values used to estimate the variance. */
const MAX_VARIANCE_VALUES = 1_000_000;

/** Like `resolveOverridden`, but also resolves the defaults for tables and numeric arrays. Throws any error from opening the data. */
export async function resolveScenarioForData(given: ScenarioDefinition, workingFolder: string): Promise<Scenario> {
  const general = resolveOverridden(await withSavedModel(given, workingFolder));
  const definition = expandShorthands(given);
  const { data, task } = general;
  const hasLocalData = data.path !== null || data.testPath !== undefined;
  if (!TABULAR_KINDS.includes(data.kind) || !hasLocalData) return general;
  if (OPTIMIZER_FIELDS.some((field) => definition.training?.[field] !== undefined)) return general;

  const dataset = await openScenarioData(general, workingFolder);
  const isRegression = dataset.task === 'regression';
  // Tables and arrays can also hold images.
  const isImage = dataset.sampleShape.length > 1;
  // Classifiers train well with the general defaults, but regression with squared error often diverges.
  if (!isRegression && (isImage || definition.model != null)) return general;

  const { rows, largest } = await sitesOf(general, workingFolder, dataset);
  const share = nonlinearity(largest);
  const decay = weightDecay(rows, inputVariance(largest), share);
  const exchange = definedFields(definition.exchange);
  const withDefaults = (model: ModelSource, isSmall: boolean) => {
    const exchangeDefaults = { staleness: STALENESS, ...(isSmall && SMALL_MODEL_EXCHANGE) };
    const factor = DECAY_FACTORS.get(model) ?? 1;
    const training = { ...TRAINING, momentum: momentum(share), weightDecay: rounded(factor * decay) };
    return resolveOverridden({
      ...definition,
      model,
      // Set the task explicitly, so that the data is not read again to infer it.
      task: { ...task, name: dataset.task },
      training: { ...training, ...definedFields(definition.training) },
      exchange: { ...(general.exchange.strategy === 'partial' && exchangeDefaults), ...exchange },
    });
  };
  if (definition.model == null) {
    const scenario = withDefaults(TABULAR_MODEL, true);
    if (await fitsStart(scenario, workingFolder)) return scenario;
  }
  if (!isRegression) return general;
  const { layout } = modelSpecOf((await modelOf(general, workingFolder)).topology);
  return withDefaults(general.model, layout.size <= MAX_SMALL_MODEL_PARAMETERS);
}

/** Returns the training rows of all peers, and the data of the one with the most. */
async function sitesOf(
  scenario: Scenario,
  workingFolder: string,
  first: Dataset,
): Promise<{ rows: number; largest: Dataset }> {
  const { peers, seed } = scenario;
  const data = await dataSpecOf(scenario, workingFolder);
  // The shared test set has to stand for sites that are elsewhere.
  if (data.path === null) return { rows: peers * first.train.count, largest: first };
  let [rows, largest] = [first.train.count, first];
  for (const path of (await privateDataFolders({ data, peers }))?.slice(1) ?? []) {
    const site = await openAt({ ...data, path, paths: undefined }, seed);
    rows += site.train.count;
    if (site.train.count > largest.train.count) largest = site;
  }
  return { rows, largest };
}

/**
 * Returns the weight decay. Fewer rows need more of it. Inputs with low variance, such as one-hot columns, need larger
 * weights and therefore less decay. So does a nonlinear table, because the decay suppresses the hidden layer.
 *
 * @param share the result of `nonlinearity`
 */
function weightDecay(rows: number, variance: number, share: number): number {
  return (Math.sqrt(variance) / rows ** 0.75) * (1 - share) ** 6;
}

/** Returns the momentum, from 0.5 to 0.8. More momentum trains the hidden layer faster, but overfits a linear table. */
function momentum(share: number): number {
  return rounded(Math.min(0.8, 0.5 + 0.8 * share));
}

function rounded(value: number): number {
  return Number(value.toPrecision(2));
}

/** The mean variance of the inputs, over evenly spaced training rows. Each input counts as at most 1, so that outliers do not matter. */
function inputVariance(dataset: Dataset): number {
  const { train } = dataset;
  const size = sampleSize(dataset);
  const rows = Math.min(train.count, Math.ceil(MAX_VARIANCE_VALUES / size));
  const row = new Float32Array(size);
  const sums = new Float64Array(size);
  const squares = new Float64Array(size);
  for (let index = 0; index < rows; index++) {
    train.read(Math.floor((index * train.count) / rows), row, 0);
    for (let input = 0; input < size; input++) {
      sums[input]! += row[input]!;
      squares[input]! += row[input]! ** 2;
    }
  }
  let total = 0;
  for (let input = 0; input < size; input++) {
    const variance = squares[input]! / rows - (sums[input]! / rows) ** 2;
    total += variance < 1 ? Math.max(0, variance) : 1;
  }
  return total / size;
}

/** False if `start` holds the weights of another model, such as the `mlp-64` of the general defaults. */
async function fitsStart(scenario: Scenario, workingFolder: string): Promise<boolean> {
  if (scenario.start === null) return true;
  const { startFileOf } = await import('./start.ts');
  return (await nullOnFailure(startFileOf(scenario, workingFolder, () => {}))) !== null;
}

function definedFields(section: object = {}): object {
  return Object.fromEntries(Object.entries(section).filter(([, value]) => value !== undefined));
}
