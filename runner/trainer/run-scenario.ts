import { privateDataFolders } from '../../scenarios/data.ts';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import { exchangeWarning } from '../../scenarios/exchange-warning.ts';
import { ignoredSimulationWarning } from '../../scenarios/ignored-settings.ts';
import { manifestOf, peersCounted, requireData, START_FILE } from '../../scenarios/manifest.ts';
import { machinesOf, START_MS } from '../../scenarios/simulation.ts';
import { startFileOf } from '../../scenarios/start.ts';
import { withStoredNames } from '../../src/config/former-names.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { printable } from '../../src/support/printable.ts';
import type { Clock } from '../../src/system/clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { fillDataCache } from '../../trainer/machine/data-cache.ts';
import { requireHostMemory } from '../../trainer/machine/memory-needs.ts';
import { type Manifest, resolveManifestPaths } from '../../trainer/manifest.ts';
import type { RunEvent } from '../events/event-sink.ts';
import { RunMetrics } from '../events/run-metrics.ts';
import { showDownloads } from '../local/download-bar.ts';
import type { PeerCommand } from '../local/prepared-process.ts';
import type { ProgressOutput } from '../local/progress-output.ts';
import { folderName, RunFolder } from '../local/run-folder.ts';
import { writeReport, writeSummary } from '../results/report-run.ts';
import { LiveView } from '../results/sinks/live-view.ts';
import { runSinks } from '../results/sinks/sinks.ts';
import type { Workload } from '../results/workload.ts';
import { type PeerPlace, runSwarm, type SwarmEnding } from './local-swarm.ts';
import type { Summary } from './results/trainer-summary.ts';
import { trainerWorkload } from './results/trainer-workload.ts';
import type { SimulatedSwarmComponents } from './simulator/simulate-swarm.ts';
import type { TrainerThreadPool } from './simulator/thread-pool.ts';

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

/** The settings and metrics of a main run or a control run. */
interface RunState {
  readonly scenario: Scenario;
  readonly manifest: Manifest;
  /** The initial weights, shared by the main run and its control run. */
  readonly startFile: Uint8Array | null;
  readonly metrics: RunMetrics;
  readonly startedAtMs: number;
  /** The virtual clock of a simulated run, or null for a real run. */
  readonly time: VirtualClock | null;
}

/**
 * Runs a scenario and its optional control run. Writes `manifest.json`, `events.jsonl`, `summary.json` and
 * `report.html` into a new folder, even if the run fails or is interrupted. Leaves no process running.
 */
export async function runScenario(
  components: ScenarioComponents,
  scenario: Scenario,
  paths: ScenarioPaths,
): Promise<ScenarioOutcome> {
  const nowMs = components.clock.nowMs();
  const state = await prepareRun(components, scenario, paths);
  const { manifest, metrics } = state;
  requireHostMemory(manifest, manifest.peers);
  // Download the data once, so that the peers do not each download it.
  const { progress, interrupt } = components;
  await showDownloads(progress, (onProgress) => fillDataCache(manifest.data, onProgress, interrupt));
  const data = interrupt.aborted ? null : await requireData(manifest, state.startFile);
  for (const note of data?.notes ?? []) progress.write(`data: ${printable(note)}\n`);
  const warnings = {
    SETTINGS_IGNORED: scenario.mode === 'real' ? ignoredSimulationWarning(scenario) : null,
    TARGET_EASY: data?.targetWarning ?? null,
    EXCHANGE_UNSTABLE: exchangeWarning(manifest),
  };
  const folder = await RunFolder.create(paths.out, folderName(manifest, nowMs));
  const { ending, summary } = await runInto(folder, components, state, warnings);
  const control = ending.kind === 'finished' ? await runControl(components, state, summary, folder, paths) : null;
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

/**
 * Prepares a run. Its startup time counts from here, before any data is read.
 *
 * @param start the initial weights of an earlier run, to reuse them
 */
async function prepareRun(
  { clock, warn }: ScenarioComponents,
  scenario: Scenario,
  paths: ScenarioPaths,
  start?: Uint8Array | null,
): Promise<RunState> {
  const time = scenario.mode === 'simulated' ? new VirtualClock(START_MS, clock) : null;
  const startedAtMs = (time ?? clock).nowMs();
  const startFile = start === undefined ? await startFileOf(scenario, paths.working, warn) : start;
  const manifest = await manifestOf(scenario, paths.working, startFile);
  const machines = time === null ? manifest.peers : machinesOf(scenario.simulation, manifest.peers);
  return { scenario, manifest, startFile, time, startedAtMs, metrics: new RunMetrics(manifest, machines) };
}

interface Ended {
  readonly ending: SwarmEnding;
  readonly summary: Summary;
  readonly missing: MurmurError | null;
}

/** @param warnings The message of each code, or null if it does not apply. */
async function runInto(
  folder: RunFolder,
  components: ScenarioComponents,
  state: RunState,
  warnings: Readonly<Record<string, string | null>> = {},
): Promise<Ended> {
  const { progress, clock } = components;
  const { scenario, manifest, startFile, metrics, startedAtMs, time } = state;
  const workload = trainerWorkload(manifest);
  const view = new LiveView(progress, clock, { workload, metrics, time: time ?? clock });
  folder.onWriteError = ({ message }) => view.print(message);
  const sinks = runSinks({ folder, metrics, view });
  const emit = (event: RunEvent) => {
    sinks.event(event);
    components.onEvent?.(event);
  };
  let ending: SwarmEnding;
  try {
    if (startFile !== null) await folder.write(START_FILE, startFile);
    const manifestFile = await folder.writeJson('manifest.json', withStoredNames(manifest));
    emit({ atMs: startedAtMs, peer: 'runner', type: 'run-started', manifest: manifestDigest(manifest) });
    for (const [code, message] of Object.entries(warnings))
      if (message !== null) emit({ atMs: startedAtMs, peer: 'runner', type: 'run-warning', code, message });
    ending = await (time === null
      ? runSwarm(
          { ...components, emit },
          {
            manifest,
            manifestFile,
            processes: scenario.processes,
            ownFolders: await privateDataFolders(manifest),
          },
        )
      : simulate({ ...components, emit, folder, time, print: (line) => view.print(line) }, state));
  } finally {
    await sinks.end();
  }
  const summary = workload.summarize(metrics);
  await writeSummary(folder, { workload, metrics, summary, remarks: [] });
  return { ending, summary, missing: folder.missing };
}

async function simulate(components: SimulatedSwarmComponents, { manifest, scenario }: RunState): Promise<SwarmEnding> {
  // Imported lazily, because only a simulation runs peers in this process.
  const { simulateSwarm } = await import('./simulator/simulate-swarm.ts');
  const paths = await privateDataFolders(manifest);
  const placed = paths === null ? manifest : { ...manifest, data: { ...manifest.data, paths } };
  return simulateSwarm(components, resolveManifestPaths(components.folder.path, placed), scenario.simulation);
}

/**
 * Trains each peer without exchange, for as many samples as the swarm needed. The results go to the subfolder
 * `control`.
 */
async function runControl(
  components: ScenarioComponents,
  { scenario, manifest, startFile }: RunState,
  { samplesToTarget, target }: Summary,
  parent: RunFolder,
  paths: ScenarioPaths,
): Promise<Ended | null> {
  const samples = target.value === null ? manifest.limits.samples : samplesToTarget;
  if (scenario.control === null || samples === null) return null;
  const alone: Scenario = {
    ...scenario,
    exchange: { ...scenario.exchange, strategy: scenario.control, untrusted: false },
    limits: { ...scenario.limits, samples: Math.ceil(samples / peersCounted(scenario)) },
    target: { ...target, value: null },
    control: null,
  };
  components.progress.write('\nControl run for comparison: each peer now trains alone on its own shard.\n');
  const state = await prepareRun(components, alone, paths, startFile);
  try {
    return await runInto(await RunFolder.create(parent.path, 'control'), { ...components, onEvent: undefined }, state);
  } catch (error) {
    // A failed control run must not discard the results of the main run.
    if (!isFailure(error)) throw error;
    parent.missing ??= error;
    return null;
  }
}
