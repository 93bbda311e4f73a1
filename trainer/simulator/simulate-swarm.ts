import { traceLine } from '../../protocols/transports/simulated/trace.ts';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import type { RunFolder } from '../../runner/local/run-folder.ts';
import { replaceSettings } from '../../runner/local/run-inputs.ts';
import { skippedFaultsText } from '../../runner/results/summary/simulation-lines.ts';
import { faultsOf } from '../../runner/simulator/faults.ts';
import { virtualLinks } from '../../runner/simulator/virtual-links.ts';
import { peerIndex } from '../../runner/simulator/virtual-peer.ts';
import { runVirtualPeers } from '../../runner/simulator/virtual-swarm.ts';
import { SIMULATION_FILE, type Simulation } from '../../src/config/simulation.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { RunWarningCode } from '../../src/support/warnings.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import { swarmConfigOf } from '../learner/swarm-config-of.ts';
import type { Manifest } from '../manifest.ts';
import { GRACE_MS, type SwarmEnding } from '../results/swarm-ending.ts';
import { loadTrainers, measureRealStep } from './remote-trainers.ts';
import type { TrainerThreadPool } from './thread-pool.ts';

export interface SimulatedSwarmComponents {
  /** Called with every event. */
  readonly emit: (event: RunEvent) => void;
  /** The swarm's virtual clock. */
  readonly time: VirtualClock;
  /** Receives a measured step time and each peer's model. */
  readonly folder: RunFolder;
  readonly interrupt: AbortSignal;
  readonly threads?: TrainerThreadPool | undefined;
  /** Prints a line for the user. */
  print(line: string): void;
}

/** Runs all peers of a manifest in this process, on virtual time. They emit the same events as real peers. */
export async function simulateSwarm(
  components: SimulatedSwarmComponents,
  manifest: Manifest,
  simulation: Simulation,
): Promise<SwarmEnding> {
  const { time, interrupt, emit } = components;
  const ending = await simulate(components, manifest, simulation).then(
    (): SwarmEnding => ({ kind: 'finished' }),
    (error: unknown): SwarmEnding => {
      if (interrupt.aborted) return { kind: 'interrupted' };
      if (isFailure(error)) return { kind: 'failed', error };
      throw error;
    },
  );
  emit({ atMs: time.nowMs(), peer: 'runner', type: 'run-ended', ending: ending.kind });
  return ending;
}

async function simulate(
  { time, folder, interrupt, print, emit, threads }: SimulatedSwarmComponents,
  manifest: Manifest,
  simulation: Simulation,
): Promise<void> {
  const faults = faultsOf(simulation.faults, manifest.peers);
  const modelFiles = new Map<string, Uint8Array>();
  const { ms, spread, slowness } = simulation.step;
  const stepMs = ms === 'measured' ? await measureAndPrint(manifest, print) : ms;
  const trainers = await loadTrainers(manifest, threads);
  try {
    if (ms === 'measured')
      await replaceSettings(folder, SIMULATION_FILE, { ...simulation, step: { ...simulation.step, ms: stepMs } });
    const { seconds } = manifest.limits;
    const lastMs = Math.max(0, ...faults.map(({ atMs }) => atMs));
    const startMs = time.nowMs();
    const skipped = new Set(simulation.faults);
    const warn = (code: RunWarningCode, message: string) =>
      emit({ atMs: time.nowMs(), peer: 'runner', type: 'run-warning', code, message });
    const lose = (index: number) =>
      emit({ atMs: time.nowMs(), peer: 'runner', type: 'peer-exited', index, code: null, signal: null });
    const { survivors, replicas } = await runVirtualPeers(trainers, {
      config: swarmConfigOf(manifest),
      faults,
      coding: simulation.coding,
      clock: time,
      link: virtualLinks(simulation.links),
      model: {
        stepMs,
        spread,
        evaluationMs: simulation.evaluationMs,
        slowness: typeof slowness === 'number' ? [slowness] : slowness,
      },
      limitMs: seconds === null ? undefined : lastMs + 1000 * seconds + GRACE_MS,
      signal: interrupt,
      keepsEvents: false,
      // The path is relative to the run's folder, so that runs with the same seed write identical files.
      saveModel: (peer, file) => {
        const name = `replicas/${peerIndex(peer)}.mur`;
        modelFiles.set(name, file);
        return name;
      },
      onEvent: (event) => emit({ index: peerIndex(event.peer), ...event }),
      onFault: (index) => {
        const { atMs: _, ...happening } = simulation.faults[index]!;
        skipped.delete(simulation.faults[index]!);
        emit({ atMs: time.nowMs(), peer: 'runner', type: 'happened', happening });
        if (happening.kind === 'crash') lose(happening.peer);
      },
      onJoinFailure: (peer) => {
        warn('JOIN_FAILED', `peer ${peer} was started by a fault, but found no other peer, and stopped`);
        lose(peer);
      },
      ...(simulation.trace
        ? { trace: (peer, what) => folder.trace(traceLine(time.nowMs() - startMs, peer, what)) }
        : {}),
    });
    if (skipped.size > 0) warn('FAULTS_SKIPPED', skippedFaultsText([...skipped]));
    await trainers.saveCodeCache?.();
    for (const [k, values] of replicas.entries()) {
      await folder.tryWrite(`replicas/${peerIndex(survivors[k]!)}.int32`, new Uint8Array(values.buffer));
    }
  } finally {
    for (const [name, file] of modelFiles) await folder.tryWrite(name, file);
    await trainers.stop();
  }
}

async function measureAndPrint(manifest: Manifest, print: (line: string) => void): Promise<number> {
  const { ms, backend } = await measureRealStep(manifest);
  print(`measured ${ms} ms per step on ${backend}; set simulation.step.ms=${ms} to reproduce this run`);
  return ms;
}
