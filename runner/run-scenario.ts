import { fillDataCache } from '../peer/machine/data-cache.ts';
import { ownFolders } from '../scenarios/data.ts';
import type { Scenario } from '../scenarios/define-scenario.ts';
import { manifestOf, peersCounted, requireData, START_FILE } from '../scenarios/manifest.ts';
import { machinesOf, START_MS } from '../scenarios/simulation.ts';
import { startFileOf } from '../scenarios/start.ts';
import { withStoredNames } from '../src/former-names.ts';
import { type Manifest, manifestIn } from '../src/manifest.ts';
import { manifestDigest } from '../src/run-identity.ts';
import type { Clock } from '../src/support/clock.ts';
import { isFailure, type MurmurError } from '../src/support/errors.ts';
import { printable } from '../src/support/printable.ts';
import { VirtualClock } from '../src/support/virtual-clock.ts';
import { perfect } from '../src/tasks/metrics.ts';
import { showDownloads } from './local/download-bar.ts';
import type { PeerCommand } from './local/prepared-process.ts';
import { folderName, RunFolder } from './local/run-folder.ts';
import { type PeerPlace, runSwarm, type SwarmEnding } from './local/swarm.ts';
import { tensorBoardFile } from './report/tensorboard.ts';
import type { SimulatedSwarmComponents } from './simulator/simulate-swarm.ts';
import type { RunEvent } from './sinks/event-sink.ts';
import { LiveView, type ProgressOutput } from './sinks/live-view.ts';
import { RunMetrics } from './sinks/run-metrics.ts';
import { runSinks } from './sinks/sinks.ts';
import { type Summary, summarize } from './summary/summary.ts';

export interface ScenarioComponents {
  readonly clock: Clock;
  readonly peerCommand: PeerCommand;
  readonly progress: ProgressOutput;
  readonly interrupt: AbortSignal;
  /** See `SwarmComponents`. */
  readonly places?: readonly PeerPlace[];
}

export interface ScenarioPaths {
  /** Where the run's folder is made. */
  readonly out: string;
  /** What a relative `data.path` counts from. */
  readonly working: string;
}

export interface ScenarioOutcome {
  /** Of the run, or of its control where only that one came to no orderly end. */
  readonly ending: SwarmEnding;
  readonly summary: Summary;
  /** The same swarm without exchange, for as many samples as it took; null where it was not asked for or not run. */
  readonly control: Summary | null;
  readonly folder: string;
  readonly reportFile: string;
  /** Of the run, and when its time began. */
  readonly metrics: RunMetrics;
  readonly startedAtMs: number;
  /** Why something is missing from the folder, as where the disk is full; null where nothing is. */
  readonly missing: MurmurError | null;
}

/** A run or its control: what is run, since when, and what is known of it. */
interface Course {
  readonly scenario: Scenario;
  readonly manifest: Manifest;
  /** The run's and its control's are one. */
  readonly startFile: Uint8Array | null;
  readonly metrics: RunMetrics;
  readonly startedAtMs: number;
  /** The time of a simulated run; null for a real one's. */
  readonly time: VirtualClock | null;
}

/**
 * Runs a scenario and, where it asks for one, its control; writes `manifest.json`, `events.jsonl`, `summary.json`
 * and `report.html` into a new folder, also when the run fails or is interrupted. Nothing is left running.
 */
export async function runScenario(
  components: ScenarioComponents,
  scenario: Scenario,
  paths: ScenarioPaths,
): Promise<ScenarioOutcome> {
  const nowMs = components.clock.nowMs();
  const course = await courseOf(components, scenario, paths);
  const { manifest, metrics, startedAtMs } = course;
  // Once, before the peers all want it.
  const { progress, interrupt } = components;
  await showDownloads(progress, (onProgress) => fillDataCache(manifest.data, onProgress, interrupt));
  const notes = interrupt.aborted ? [] : await requireData(manifest);
  for (const note of notes) progress.write(`data: ${printable(note)}\n`);
  const folder = await RunFolder.create(paths.out, folderName(manifest, nowMs));
  const { ending, summary } = await runInto(folder, components, course);
  const control = ending.kind === 'finished' ? await runControl(components, course, summary, folder, paths) : null;
  const controlSummary = control?.ending.kind === 'finished' ? control.summary : null;
  // Its charts take a while to load, and the peers are to start soon.
  const { renderReport } = await import('./report/report.ts');
  const reportFile = await folder.keep(
    'report.html',
    renderReport({ manifest, metrics, summary, control: controlSummary, startedAtMs }),
  );
  return {
    ending: control?.ending ?? ending,
    summary,
    control: controlSummary,
    folder: folder.path,
    reportFile,
    metrics,
    startedAtMs,
    missing: folder.missing ?? control?.missing ?? null,
  };
}

/**
 * The run's clock starts here, before any data is read.
 *
 * @param start that of a run before, to begin as it did
 */
async function courseOf(
  { clock }: ScenarioComponents,
  scenario: Scenario,
  paths: ScenarioPaths,
  start?: Uint8Array | null,
): Promise<Course> {
  const time = scenario.mode === 'simulated' ? new VirtualClock(START_MS, clock) : null;
  const startedAtMs = (time ?? clock).nowMs();
  const startFile = start === undefined ? await startFileOf(scenario, paths.working) : start;
  const manifest = await manifestOf(scenario, paths.working, startFile);
  const machines = time === null ? manifest.peers : machinesOf(scenario.simulation, manifest.peers);
  return { scenario, manifest, startFile, time, startedAtMs, metrics: new RunMetrics(manifest, machines) };
}

interface Ended {
  readonly ending: SwarmEnding;
  readonly summary: Summary;
  readonly missing: MurmurError | null;
}

async function runInto(folder: RunFolder, components: ScenarioComponents, course: Course): Promise<Ended> {
  const { progress, clock } = components;
  const { scenario, manifest, startFile, metrics, startedAtMs, time } = course;
  const view = new LiveView(progress, clock, { manifest, metrics, startedAtMs, time: time ?? clock });
  folder.onTrouble = ({ message }) => view.say(message);
  const sinks = runSinks({ folder, metrics, view });
  const emit = (event: RunEvent) => sinks.event(event);
  let ending: SwarmEnding;
  try {
    if (startFile !== null) await folder.write(START_FILE, startFile);
    const manifestFile = await folder.writeJson('manifest.json', withStoredNames(manifest));
    emit({ atMs: startedAtMs, peer: 'runner', type: 'run-started', manifest: manifestDigest(manifest) });
    ending = await (time === null
      ? runSwarm(
          { ...components, emit },
          {
            manifest,
            manifestFile,
            processes: scenario.processes,
            ownFolders: await ownFolders(manifest),
          },
        )
      : simulate({ ...components, emit, folder, time, say: (line) => view.say(line) }, course));
  } finally {
    await sinks.end();
  }
  const summary = summarize(manifest, metrics, startedAtMs, scenario.mode);
  await folder.keep('summary.json', `${JSON.stringify(summary, null, 2)}\n`);
  const curves = tensorBoardFile(manifest, metrics, startedAtMs);
  if (curves !== null) await folder.keep(curves.name, curves.content);
  return { ending, summary, missing: folder.missing };
}

async function simulate(components: SimulatedSwarmComponents, { manifest, scenario }: Course): Promise<SwarmEnding> {
  // Only here is the whole of a peer loaded into this process.
  const { simulateSwarm } = await import('./simulator/simulate-swarm.ts');
  return simulateSwarm(components, manifestIn(components.folder.path, manifest), scenario.simulation);
}

/** Each peer alone on as many samples as the swarm took to its target, in a folder `control` inside the run's. */
async function runControl(
  components: ScenarioComponents,
  { scenario, startFile }: Course,
  { samplesToTarget, target }: Summary,
  parent: RunFolder,
  paths: ScenarioPaths,
): Promise<Ended | null> {
  if (scenario.control === null || samplesToTarget === null) return null;
  const alone: Scenario = {
    ...scenario,
    exchange: { ...scenario.exchange, strategy: scenario.control, untrusted: false },
    limits: { ...scenario.limits, samples: Math.ceil(samplesToTarget / peersCounted(scenario)) },
    // Out of reach, so that all the samples are used.
    target: { ...target, value: perfect[target.metric] },
    control: null,
  };
  components.progress.write('\nNow each peer alone, on its own share of the data, for comparison:\n');
  const course = await courseOf(components, alone, paths, startFile);
  try {
    return await runInto(await RunFolder.create(parent.path, 'control'), components, course);
  } catch (error) {
    // The run itself is measured, whatever keeps it from being compared.
    if (!isFailure(error)) throw error;
    parent.missing ??= error;
    return null;
  }
}
