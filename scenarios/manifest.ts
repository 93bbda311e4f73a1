import { createHash } from 'node:crypto';
import { strategyOf } from '../peer/strategies.ts';
import { requirePrunable } from '../peer/trainer/check-manifest.ts';
import { peerShard } from '../peer/trainer/peer-shard.ts';
import { modelAtFault, requireFit } from '../src/data/check-sample-shape.ts';
import { dataFieldsOf, taskForData } from '../src/data/task-for-data.ts';
import { MANIFEST_VERSION, type Manifest, manifestSchema } from '../src/manifest.ts';
import { DEFAULT_BETA2 } from '../src/optimizers/adamw.ts';
import { DEFAULT_OPTIMIZER } from '../src/optimizers/optimizers.ts';
import { check } from './check.ts';
import { openAt, ownPlaces, placedData } from './data.ts';
import type { Scenario } from './define-scenario.ts';
import { modelOf } from './model.ts';
import { easyTargetWarning } from './target-warning.ts';
import { targetOfRun, taskOfRun } from './task.ts';

/** The start lies beside the manifest, in the run's folder. */
export const START_FILE = 'start.mur';

/** Evaluations of a run where the scenario does not say when: enough for a curve, cheap beside the training. */
const EVALUATIONS_PER_RUN = 25;

/**
 * The manifest that all peers of a scenario's run share. A relative `data.path` counts from `workingFolder`.
 * Throws `CONFIG_INVALID` for a path beside generated data, `DATA_MISSING` where there is nothing at the path.
 *
 * @param startFile what `startFileOf` gives for the scenario
 */
export async function manifestOf(
  scenario: Scenario,
  workingFolder: string,
  startFile: Uint8Array | null = null,
): Promise<Manifest> {
  const { name, seed, peers, compression, evaluation, limits, backend } = scenario;
  const counted = peersCounted(scenario);
  const placed = await placedData(scenario, workingFolder);
  const task = await taskOfRun(scenario, placed);
  const manifest: Manifest = {
    murmuration: MANIFEST_VERSION,
    name,
    seed,
    peers,
    model: await modelOf(scenario, workingFolder),
    start: startFile && { path: START_FILE, sha256: createHash('sha256').update(startFile).digest('hex') },
    ...task,
    data: placed,
    training: trainingOf(scenario.training),
    exchange: exchangeOf(scenario.exchange),
    compression: { ...compression, enabled: compression.enabled || compression.goal !== undefined },
    evaluation: {
      samples: evaluation.samples,
      everySamples:
        counted * (evaluation.everySamples ?? Math.max(1, Math.round(limits.samples / EVALUATIONS_PER_RUN))),
    },
    target: targetOfRun(scenario, task),
    limits: { samples: counted * limits.samples, seconds: limits.seconds },
    backend,
  };
  const checked = { name: 'the manifest', hint: (field: string) => `set ${field} in the scenario` };
  const result = check(manifestSchema, manifest, checked);
  requirePrunable(result);
  return result;
}

/** For how many peers each sample stands that a scenario counts: its manifest counts those of all together. */
export function peersCounted({ limits, peers }: Scenario): number {
  return limits.per === 'peer' ? peers : 1;
}

/** What a manifest need not say is left out where it is the usual, so that the manifest is the same as ever. */
function trainingOf({
  optimizer,
  weightDecay: decay,
  beta2,
  warmup,
  ...training
}: Scenario['training']): Manifest['training'] {
  return {
    ...training,
    ...(optimizer !== DEFAULT_OPTIMIZER && { optimizer }),
    ...(decay !== 0 && { weightDecay: decay }),
    ...(beta2 !== DEFAULT_BETA2 && { beta2 }),
    ...(warmup !== 0 && { warmup }),
  };
}

function exchangeOf({ untrusted, ...exchange }: Scenario['exchange']): Manifest['exchange'] {
  return { ...exchange, ...strategyOf(exchange).fixed, ...(untrusted && { untrusted }) };
}

/**
 * Reads a run's data as its peers will, so that what they would all refuse is refused before any starts: each would tell it only
 * once it is ready. Returns what was left out of them and why, and a warning if the target is too easy.
 * Throws DATA_MISSING, DATA_CORRUPT, CONFIG_INVALID.
 */
export async function requireData({ data, seed, model, peers, task, target }: Manifest): Promise<readonly string[]> {
  const notes = new Set<string>();
  const { labelsPerPeer, shards } = data;
  let targetWarning: string | null = null;
  for (const path of (await ownPlaces({ data, peers })) ?? [data.path]) {
    const dataset = await openAt({ ...dataFieldsOf({ data, task }), path }, seed);
    const trainedTask = taskForData({ task }, dataset);
    requireFit(model.topology, dataset, modelAtFault);
    // Dealt evenly they do for all, where there are as many as peers: no need to find out how.
    if (shards === 'own' || labelsPerPeer !== null || dataset.train.count < peers) {
      peerShard(dataset, { seed, peers, data }, 0);
    }
    for (const note of dataset.notes ?? []) notes.add(note);
    for (const warning of dataset.warnings ?? []) notes.add(`warning: ${warning}`);
    // A shared test set comes last, and it alone decides when the target is reached.
    targetWarning = easyTargetWarning(target, trainedTask, dataset);
  }
  if (targetWarning !== null) notes.add(targetWarning);
  return [...notes];
}
