import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { resolveExchange } from '../../peer/strategies/exchange-settings.ts';
import { perfect } from '../../src/config/metrics.ts';
import { configError } from '../../src/support/errors.ts';
import { formatQuantity } from '../../src/support/format.ts';
import { modelAtFault, requireMatchingShapes } from '../data/check-sample-shape.ts';
import { lossMessages } from '../data/data-loss.ts';
import { taskForData } from '../data/task-for-data.ts';
import { readContainer } from '../formats/mur/read-container.ts';
import { type LabeledData, requireEvenBatchStatistics } from '../learner/batch-norm.ts';
import { requirePrunable } from '../learner/check-manifest.ts';
import { usageOfData } from '../learner/model-file.ts';
import { peerShard } from '../learner/peer-shard.ts';
import { runDataOf } from '../learner/run-data.ts';
import { requireReachableSizes } from '../learner/size-goal.ts';
import { checkManifest, MANIFEST_VERSION, type Manifest, UNCOMPRESSED } from '../manifest.ts';
import { withMethodCode } from './bundle-methods.ts';
import { dataSpecOf, dependsOnSeed, openAt, privateDataPaths } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { withEpochsAsSamples } from './epochs.ts';
import { modelOf } from './model.ts';
import { easyTargetWarning } from './target-warning.ts';
import { targetOfRun, taskOfRun } from './task.ts';
import { validationOf } from './validation.ts';

/** The file with the initial weights, next to the manifest. */
export const START_FILE = 'start.mur';

/** The default number of evaluations in a run without a target: enough for a curve, and cheap compared with training. */
const EVALUATIONS_PER_RUN = 25;

/**
 * Builds the manifest that all peers of a run share. Relative paths are resolved against `workingFolder`. Throws
 * CONFIG_INVALID, DATA_MISSING.
 *
 * @param startFile the result of `startFileOf` for this scenario
 */
export async function manifestOf(
  given: Scenario,
  workingFolder: string,
  startFile: Uint8Array | null = null,
): Promise<Manifest> {
  const scenario = await withEpochsAsSamples(given, workingFolder);
  const { name, seed, peers, compression, evaluation, limits, backend } = scenario;
  const counted = peersCounted(scenario);
  const { task: _, reference, ...placed } = await dataSpecOf(scenario, workingFolder);
  const task = await taskOfRun(scenario, { ...placed, reference });
  const target = targetOfRun(scenario, task);
  const canStopEarly = target.value !== null && target.value !== perfect[target.metric];
  const manifest: Manifest = {
    murmuration: MANIFEST_VERSION,
    name,
    seed,
    peers,
    model: await modelOf(scenario, workingFolder),
    start: startFile && {
      path: START_FILE,
      sha256: createHash('sha256').update(startFile).digest('hex'),
      ...(reference && { keepsPreprocessing: true }),
    },
    ...task,
    data: { ...placed, ...(await validationOf(scenario, workingFolder)) },
    training: scenario.training,
    exchange: resolveExchange(scenario.exchange),
    compression:
      compression.enabled || compression.goal !== undefined ? { ...compression, enabled: true } : UNCOMPRESSED,
    evaluation: {
      samples: evaluation.samples,
      everySamples:
        counted * (evaluation.everySamples ?? Math.max(1, Math.round(limits.samples / EVALUATIONS_PER_RUN))),
      ...(evaluation.everySamples === null && canStopEarly && { grows: true }),
    },
    target,
    limits: { samples: counted * limits.samples, seconds: limits.seconds },
    backend,
  };
  const checked = { name: 'the manifest', hint: (field: string) => `set ${field} in the scenario` };
  const result = checkManifest(manifest, checked);
  requirePrunable(result);
  return withMethodCode(result);
}

/** The factor that converts a scenario's sample counts to the manifest's, which are totals over all peers. */
export function peersCounted({ limits, peers }: Scenario): number {
  return limits.per === 'peer' ? peers : 1;
}

/** Throws CONFIG_INVALID if the peers cannot cover all classes with `data.labelsPerPeer` labels each. */
export function requireEnoughLabels({ peers, data: { labelsPerPeer } }: Manifest, classes: number): void {
  if (labelsPerPeer === null || peers === 1 || peers * labelsPerPeer >= classes) return;
  const problem = `${peers} peers with ${formatQuantity(labelsPerPeer, 'label')} each cannot cover ${classes} classes`;
  const hint = `raise it to ${Math.ceil(classes / peers)}, or use ${Math.ceil(classes / labelsPerPeer)} peers`;
  throw configError('data.labelsPerPeer', problem, hint);
}

export interface DataRemarks {
  /** What the readers have guessed or skipped, and their warnings. */
  readonly notes: readonly string[];
  /** See `easyTargetWarning`. */
  readonly targetWarning: string | null;
  readonly seedWarning: string | null;
}

/**
 * Opens a run's data as its peers will, so that errors are reported before any peer starts. Throws DATA_MISSING, DATA_CORRUPT, CONFIG_INVALID.
 *
 * @param startFile the result of `startFileOf` for the run
 */
export async function requireData(manifest: Manifest, startFile: Uint8Array | null = null): Promise<DataRemarks> {
  const { data, seed, model, peers, task, target } = manifest;
  const notes = new Set<string>();
  const { labelsPerPeer, dirichlet, shards } = data;
  const fields = runDataOf(manifest, startFile && (await readContainer(START_FILE, Readable.from([startFile]))));
  let targetWarning: string | null = null;
  let isSeeded = false;
  const sources: LabeledData[] = [];
  for (const path of (await privateDataPaths({ data, peers })) ?? [data.path]) {
    // A new run's model must have inputs for all columns.
    const dataset = await openAt({ ...fields, path, paths: undefined, planned: undefined }, seed);
    const trainedTask = taskForData({ task }, dataset);
    requireMatchingShapes(model.topology, dataset, modelAtFault);
    requireReachableSizes(manifest, usageOfData(dataset));
    if (shards !== 'own') requireEnoughLabels(manifest, new Set(dataset.train.labels).size);
    // An even split cannot fail if there are at least as many samples as peers.
    if (shards === 'own' || labelsPerPeer !== null || dirichlet !== undefined || dataset.train.count < peers) {
      peerShard(dataset, { seed, peers, data }, 0);
    }
    sources.push({ labels: dataset.train.labels, outputShape: dataset.outputShape });
    for (const note of dataset.notes ?? []) notes.add(note);
    for (const message of lossMessages(dataset)) notes.add(message);
    isSeeded ||= dependsOnSeed(data, dataset);
    for (const warning of dataset.warnings ?? []) notes.add(`warning: ${warning}`);
    // A shared test set comes last, and it alone decides when the target is reached.
    targetWarning = easyTargetWarning(target, trainedTask, dataset);
  }
  requireEvenBatchStatistics(
    manifest,
    shards === 'own' && data.testPath !== undefined ? sources.slice(0, -1) : sources,
  );
  const seedWarning = isSeeded || data.seed === undefined ? null : 'data.seed has no effect on data with a test set';
  return { notes: [...notes], targetWarning, seedWarning };
}
