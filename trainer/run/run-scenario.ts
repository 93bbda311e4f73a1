import type { RunEvent } from '../../runner/events/event-sink.ts';
import { RunMetrics } from '../../runner/events/run-metrics.ts';
import { showDownloads } from '../../runner/local/download-bar.ts';
import type { PeerCommand } from '../../runner/local/prepared-process.ts';
import type { ProgressOutput } from '../../runner/local/progress-output.ts';
import { folderName, RunFolder } from '../../runner/local/run-folder.ts';
import { writeReport, writeSummary } from '../../runner/results/report-run.ts';
import { LiveView } from '../../runner/results/sinks/live-view.ts';
import { runSinks } from '../../runner/results/sinks/sinks.ts';
import type { Workload } from '../../runner/results/workload.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { machinesOf, START_MS } from '../../src/config/simulation.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import type { RunWarningCode } from '../../src/support/warnings.ts';
import type { Clock } from '../../src/system/clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { requireHostMemory } from '../compute/memory-needs.ts';
import { fillDataCache } from '../machine/data-cache.ts';
import { type Manifest, resolveManifestPaths } from '../manifest.ts';
import { privateDataFolders } from '../resolver/data.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { exchangeWarning } from '../resolver/exchange-warning.ts';
import { peersCounted, requireData } from '../resolver/manifest.ts';
import { startFileOf } from '../resolver/start.ts';
import type { SwarmEnding } from '../results/swarm-ending.ts';
import type { Summary } from '../results/trainer-summary.ts';
import { trainerWorkload } from '../results/trainer-workload.ts';
import type { SimulatedSwarmComponents } from '../simulator/simulate-swarm.ts';
import type { TrainerThreadPool } from '../simulator/thread-pool.ts';
import { type PeerPlace, runSwarm } from './local-swarm.ts';
import type { PreparedRun } from './prepared-run.ts';
import { prepareScenario } from './prepared-run.ts';
import { storeRun } from './stored-run.ts';

export interface ScenarioComponents {
  readonly clock: Clock;
  readonly peerCommand: PeerCommand;
  readonly progress: ProgressOutput;
  readonly interrupt: AbortSignal;
  /** Called with every event of the run, but not those of its control run. It must not throw. */
  readonly onEvent?: ((event: RunEvent) => void) | undefined;
  /** Called with notes on the initial weights. By default they are printed to standard error. */
  readonly warn?: ((line: string) => void) | undefined;
  /** The host of each peer process. By default, all run on this host. */
  readonly places?: readonly PeerPlace[];
  /** The threads that several simulations share. By default, each starts its own. */
  readonly threads?: TrainerThreadPool;
}

export interface ScenarioPaths {
  /** The parent of the run's folder. */
  readonly out: string;
  /** The folder that a relative `data.path` is resolved against. */
  readonly working: string;
}

export interface ScenarioOutcome {
  /** How the run ended, or how its control run ended if there was one. */
  readonly ending: SwarmEnding;
  readonly summary: Summary;
  /** The control run: the same peers and sample count without any exchange. Null if it was not run. */
  readonly control: Summary | null;
  readonly folder: string;
  readonly reportFile: string;
  /** The workload and the metrics of the main run. */
  readonly workload: Workload<Summary>;
  readonly metrics: RunMetrics;
  /** The error that prevented a file from being written, such as a full disk. Null if the folder is complete. */
  readonly missing: MurmurError | null;
}

export interface RunInit {
  /** The parent of the run's folder. */
  readonly out: string;
  /** The name of that folder. Defaults to the run's name with the time. */
  readonly name?: string;
  /** When the preparation began, from which the startup time counts. Defaults to now. */
  readonly startedAtMs?: number;
  /** Whether real peers write checkpoints. Defaults to true. */
  readonly checkpoints?: boolean;
  /** Returns the control run that follows a finished run, or null for none. */
  readonly controlAfter?: (summary: Summary) => Promise<PreparedRun | null>;
}

/** Prepares a scenario, and runs it with its optional control run. See `runPrepared`. */
export async function runScenario(
  components: ScenarioComponents,
  scenario: Scenario,
  { out, working }: ScenarioPaths,
): Promise<ScenarioOutcome> {
  const startedAtMs = components.clock.nowMs();
  const run = await prepareScenario(scenario, working, await startFileOf(scenario, working, components.warn));
  const controlAfter = async (summary: Summary) => {
    const alone = controlScenario(scenario, run.manifest, summary);
    return alone && { ...(await prepareScenario(alone, working, run.startFile)), ignored: [] };
  };
  return runPrepared(components, run, { out, startedAtMs, controlAfter });
}

/**
 * Writes a run's settings, `events.jsonl`, `summary.json` and `report.html` into a new folder, even if the run fails or
 * is interrupted. Leaves no process running.
 */
export async function runPrepared(
  components: ScenarioComponents,
  run: PreparedRun,
  { out, name, startedAtMs = components.clock.nowMs(), checkpoints = true, controlAfter }: RunInit,
): Promise<ScenarioOutcome> {
  const { manifest, startFile, ignored } = run;
  requireHostMemory(manifest, manifest.peers);
  // Download the data once, so that the peers do not each download it.
  const { progress, interrupt } = components;
  await showDownloads(progress, (onProgress) => fillDataCache(manifest.data, onProgress, interrupt));
  const data = interrupt.aborted ? null : await requireData(manifest, startFile);
  for (const note of data?.notes ?? []) progress.write(`data: ${printable(note)}\n`);
  const warnings: Warning[] = [
    ...ignored.map((message): Warning => ['SETTINGS_IGNORED', message]),
    ['SETTINGS_IGNORED', data?.seedWarning ?? null],
    ['TARGET_EASY', data?.targetWarning ?? null],
    ['EXCHANGE_UNSTABLE', exchangeWarning(manifest)],
  ];
  const folder = await RunFolder.create(out, name ?? folderName(manifest, startedAtMs));
  const { ending, summary, metrics } = await runInto(folder, components, run, { startedAtMs, checkpoints, warnings });
  const alone = ending.kind === 'finished' ? await controlAfter?.(summary) : null;
  const control = alone ? await runControl(components, alone, folder) : null;
  const controlSummary = control?.ending.kind === 'finished' ? control.summary : null;
  const workload = trainerWorkload(manifest, { control: controlSummary, modelFolder: folder.file('replicas') });
  const reportFile = await writeReport(folder, {
    workload: trainerWorkload(manifest, { control: controlSummary }),
    metrics,
    summary,
    remarks: [],
  });
  return {
    ending: control?.ending ?? ending,
    summary,
    control: controlSummary,
    folder: folder.path,
    reportFile,
    workload,
    metrics,
    missing: folder.missing ?? control?.missing ?? null,
  };
}

/** The message is null if the warning does not apply. */
type Warning = readonly [code: RunWarningCode, message: string | null];

type Ended = Pick<ScenarioOutcome, 'ending' | 'summary' | 'metrics' | 'missing'>;

async function runInto(
  folder: RunFolder,
  components: ScenarioComponents,
  run: PreparedRun,
  { startedAtMs, checkpoints, warnings }: { startedAtMs: number; checkpoints: boolean; warnings: readonly Warning[] },
): Promise<Ended> {
  const { progress, clock } = components;
  const { manifest, simulation, processes } = run;
  const time = simulation && new VirtualClock(START_MS, clock);
  const metrics = new RunMetrics(manifest, simulation ? machinesOf(simulation, manifest.peers) : manifest.peers);
  const workload = trainerWorkload(manifest);
  const view = new LiveView(progress, clock, { workload, metrics, time: time ?? clock });
  folder.onWriteError = ({ message }) => view.print(message);
  const sinks = runSinks({ folder, metrics, view });
  const emit = (event: RunEvent) => {
    sinks.event(event);
    components.onEvent?.(event);
  };
  const print = (line: string) => view.print(line);
  let ending: SwarmEnding;
  try {
    const manifestFile = await storeRun(folder, run);
    const source = { atMs: time?.nowMs() ?? startedAtMs, peer: 'runner' } as const;
    emit({ ...source, type: 'run-started', manifest: manifestDigest(manifest) });
    for (const [code, message] of warnings)
      if (message !== null) emit({ ...source, type: 'run-warning', code, message });
    const ownFolders = await privateDataFolders(manifest);
    const folders = { models: folder.file('replicas'), state: checkpoints ? folder.file('state') : null };
    const onUnsaved = (error: MurmurError) => {
      folder.missing = error;
    };
    ending = await (time === null
      ? runSwarm(
          { ...components, emit, print, onUnsaved },
          { manifest, manifestFile, processes, ownFolders, ...folders },
        )
      : simulate({ ...components, emit, folder, time, print }, run, ownFolders));
  } finally {
    await sinks.end();
  }
  const summary = workload.summarize(metrics);
  await writeSummary(folder, { workload, metrics, summary, remarks: [] });
  return { ending, summary, metrics, missing: folder.missing };
}

async function simulate(
  components: SimulatedSwarmComponents,
  { manifest, simulation }: PreparedRun,
  paths: string[] | null,
): Promise<SwarmEnding> {
  // Imported lazily, because only a simulation runs peers in this process.
  const { simulateSwarm } = await import('../simulator/simulate-swarm.ts');
  const placed = paths === null ? manifest : { ...manifest, data: { ...manifest.data, paths } };
  return simulateSwarm(components, resolveManifestPaths(components.folder.path, placed), simulation!);
}

/** Returns a scenario in which each peer trains without exchange, for as many samples as the swarm needed. */
function controlScenario(
  scenario: Scenario,
  manifest: Manifest,
  { samplesToTarget, target }: Summary,
): Scenario | null {
  const samples = target.value === null ? manifest.limits.samples : samplesToTarget;
  if (scenario.control === null || samples === null) return null;
  return {
    ...scenario,
    exchange: { ...scenario.exchange, strategy: scenario.control, untrusted: false },
    limits: { ...scenario.limits, samples: Math.ceil(samples / peersCounted(scenario)) },
    target: { ...target, value: null },
    control: null,
  };
}

/** The results go to the subfolder `control`. */
async function runControl(components: ScenarioComponents, run: PreparedRun, parent: RunFolder): Promise<Ended | null> {
  components.progress.write('\nControl run for comparison: each peer now trains alone on its own shard.\n');
  try {
    const folder = await RunFolder.create(parent.path, 'control');
    const init = { startedAtMs: components.clock.nowMs(), checkpoints: false, warnings: [] };
    return await runInto(folder, { ...components, onEvent: undefined }, run, init);
  } catch (error) {
    // A failed control run must not discard the results of the main run.
    if (!isFailure(error)) throw error;
    parent.missing ??= error;
    return null;
  }
}
