import { randomUUID } from 'node:crypto';
import { completedText, type Progress, reachedText } from '../../runner/compare/progress.ts';
import { cacheKeyOf, KEY_CHARACTERS, RunCache, type StoredRun } from '../../runner/compare/run-cache.ts';
import { Interrupted } from '../../runner/compare/tasks.ts';
import { fileStamps } from '../../runner/local/file-stamps.ts';
import { type LoggedTarget, type MetricName, metrics } from '../../src/config/metrics.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { Manifest } from '../manifest.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { startFileOf } from '../resolver/start.ts';
import { requireTarget } from '../resolver/task.ts';
import { type PreparedRun, prepareScenario } from '../run/prepared-run.ts';
import type { ScenarioComponents } from '../run/run-scenario.ts';
import { dataPathsOf } from '../run/stored-run.ts';
import { type ComparedRun, comparedRunSchema } from './compared-run.ts';
import type { Contestant } from './contestants.ts';
import { type Cell, measuredRun } from './measured-run.ts';
import type { PeerHosts } from './peer-hosts.ts';
import type { RunQueue } from './run-queue.ts';

/** What all runs of a comparison share. */
export interface RunContext {
  readonly components: ScenarioComponents;
  readonly progress: Progress;
  readonly queue: RunQueue;
  /** The runs that have been requested, by their keys. Several searches may need the same run. */
  readonly requested: Map<string, Promise<CachedRun>>;
  readonly hosts: PeerHosts | null;
  /** See `RunCacheInit`. */
  readonly fresh?: boolean;
}

export interface RunRequest {
  readonly contestant: Contestant;
  /** As the contestant has prepared it. */
  readonly scenario: Scenario;
  /** The parent of the run's folder. */
  readonly out: string;
  readonly label: string;
}

export type CachedRun = ComparedRun & { readonly manifest: Manifest; readonly folder: string };

/** Returns one run's results: loaded from its folder, or else measured now. Throws `Interrupted`. */
export async function cachedRun(context: RunContext, request: RunRequest): Promise<CachedRun> {
  const { requested, progress } = context;
  try {
    const run = await prepareQuietly(request.scenario);
    const key = keyOfRun(run, request.contestant.name);
    return await requested.getOrInsertComputed(key, () => findOrMake(context, request, run, key));
  } catch (error) {
    if (!(error instanceof Interrupted)) progress.reportFailure(request.label);
    throw error;
  }
}

function findOrMake(context: RunContext, request: RunRequest, run: PreparedRun, key: string): Promise<CachedRun> {
  const { components, progress, queue, fresh } = context;
  const { out, label } = request;
  const { manifest } = run;
  const cache = new RunCache(out, comparedRunSchema, { fresh, interrupt: components.interrupt, inTurn: queue.inTurn });
  const cell = { run, out, name: `seed-${manifest.seed}-${key.slice(0, KEY_CHARACTERS)}` };
  const report = ({ folder, record }: StoredRun<ComparedRun>, source: number | 'cached') => {
    progress.report(label, resultText(record, manifest), source);
    return { ...record, manifest, folder };
  };
  return cache.findOrMake(cell.name, {
    key: () => key,
    reuse: async (stored) => report(stored, 'cached'),
    async make(save) {
      const made = await measure(context, cell);
      await save(made);
      return report(made, made.record.tookMs);
    },
  });
}

async function measure({ components, queue, hosts }: RunContext, cell: Cell): Promise<StoredRun<ComparedRun>> {
  const { clock } = components;
  const fromMs = clock.nowMs();
  // Give the run its own signal, so that its listeners are released when it finishes.
  const interrupt = linkedAbort(components.interrupt);
  const surroundings = { ...components, interrupt: interrupt.signal, ...(hosts && { places: hosts.places }) };
  const count = (await hosts?.count(clock)) ?? null;
  const running =
    cell.run.simulation === null
      ? measuredRun(surroundings, cell, count?.sentBy ?? null)
      : queue.simulate(cell, interrupt.signal);
  const result = await running.finally(async () => {
    interrupt.abort();
    await count?.end();
  });
  if (result === null) throw new Interrupted();
  const identity = { seed: cell.run.manifest.seed, tookMs: clock.nowMs() - fromMs };
  return { folder: result.folder, record: { ...identity, ...result.measures } };
}

function resultText({ total, replicas, seconds, bytes }: ComparedRun, { target }: Manifest): string {
  const scores = replicas.map(({ finalScore }) => finalScore);
  return target.value === null ? completedText(total.seconds, scores) : reachedText(seconds, bytes);
}

/** Prepares a run without notes on its initial weights and its ignored settings, which the caller reports once. */
export async function prepareQuietly(scenario: Scenario): Promise<PreparedRun> {
  const working = process.cwd();
  return { ...(await prepareScenario(scenario, working, await startFileOf(scenario, working, () => {}))), ignored: [] };
}

/** Throws CONFIG_INVALID if the run has no target. */
export function loggedTargetOf({ manifest }: PreparedRun): LoggedTarget & { readonly metric: MetricName } {
  const { metric, value } = requireTarget(manifest);
  return { metric, value, better: metrics[metric] };
}

/** Hashes everything that determines a run, including its data files, and the machines and links of a simulation. */
export function keyOfRun({ manifest, simulation, processes }: PreparedRun, system: string): string {
  const { compression, evaluation, backend } = manifest;
  const files = fileStamps(dataPathsOf(manifest));
  // Data that is too large to check counts as changed.
  const data = files ? [...files] : randomUUID();
  return cacheKeyOf(manifestDigest(manifest), compression, evaluation, backend, simulation, processes, system, data);
}
