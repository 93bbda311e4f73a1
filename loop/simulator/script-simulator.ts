import { traceLine } from '../../protocols/transports/simulated/trace.ts';
import type { RunEvent, RunnerEvent } from '../../runner/events/event-sink.ts';
import { Series } from '../../runner/events/series.ts';
import { machineShares } from '../../runner/local/machine-shares.ts';
import { neverJoined } from '../../runner/local/never-joined.ts';
import type { Point } from '../../runner/results/report/curves.ts';
import { describeFault, type SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import type { EndedProcess } from '../../runner/results/workload.ts';
import { faultsOf } from '../../runner/simulator/faults.ts';
import { virtualLinks } from '../../runner/simulator/virtual-links.ts';
import { machinesOf, START_MS } from '../../src/config/simulation.ts';
import { inlinePool } from '../../src/kernels/job-pool.ts';
import { isFailure, type MurmurError, timedOut } from '../../src/support/errors.ts';
import { formatQuantity } from '../../src/support/format.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import { optionsIn } from '../process/loop-options.ts';
import { departureSchema } from '../process/messages.ts';
import { failureLine, logLine } from '../process/output-lines.ts';
import { TransferBuffer } from '../process/transfer-buffer.ts';
import { copyVariables } from '../script/copy-environments.ts';
import { exitedEarly, interruptedEarly, type ScriptComponents, type ScriptRun } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import type { ClientConnection, ClientMessage } from './client-connection.ts';
import type { LoopMachine } from './loop-machine.ts';
import { parametersIn, requireMemoryFor } from './memory-check.ts';
import { SimulatedCopy } from './simulated-copy.ts';
import { VirtualLoops } from './virtual-loops.ts';

/** Copies take turns, so each may use all physical cores, which are usually half of the logical ones. */
const CORE_PARTS = 2;
/** All scripts may wait for this much virtual time, beyond what whole models need on the slowest link. */
const STALL_MS = 3_600_000;

export interface ScriptSimulatorInit extends Pick<ScriptScenario, 'name' | 'command' | 'peers' | 'budget'> {
  readonly setup: SimulatedSetup;
  readonly outputFileOf: (index: number) => string;
  readonly log: (event: RunEvent) => void;
  readonly trace?: ((line: string) => void) | undefined;
  /** Called with the real time of each step. */
  readonly onStep?: (ms: number) => void;
}

/** Runs real processes of a user's script on simulated machines. See docs/concepts/simulator.md. */
export class ScriptSimulator {
  /** Those of the first copy by step, if its client knows them. */
  readonly learningRates = new Series<Point>();
  #steps = 0;
  readonly #components: ScriptComponents;
  readonly #init: ScriptSimulatorInit;
  readonly #loops: VirtualLoops<EndedProcess>;
  readonly #clock: VirtualClock;
  readonly #shareOf: (rank: number) => NodeJS.ProcessEnv;
  readonly #copies: SimulatedCopy[] = [];
  /** The first processes load their libraries in parallel, before their machines start. */
  readonly #preloaded = new Map<number, SimulatedCopy>();
  #injectedFaults = 0;
  #isTraining = false;
  #lastTurnMs = START_MS;

  /** Throws CONFIG_INVALID. */
  constructor(components: ScriptComponents, init: ScriptSimulatorInit) {
    const { peers, setup, log, trace } = init;
    const { seed, links, step, evaluationMs, coding, faults } = setup;
    this.#components = components;
    this.#init = init;
    this.#shareOf = machineShares(peers, process.env, { coreParts: CORE_PARTS, gpuParts: components.gpuParts });
    this.#loops = new VirtualLoops(
      {
        seed,
        peers,
        coding,
        links: virtualLinks(links),
        model: { stepMs: step.ms, evaluationMs, spread: step.spread, slowness: [step.slowness].flat() },
        faults: faultsOf(faults, peers),
        trace: trace && ((peer, what) => trace(traceLine(this.#clock.nowMs() - START_MS, peer, what))),
        onEvent: (event, index) => {
          this.#isTraining ||= event.type === 'started';
          log({ index, ...event });
        },
        onFault: (index) => {
          this.#injectedFaults++;
          log({ ...this.#stamp, type: 'happened', happening: faults[index]! });
          components.notify(`fault: ${describeFault(faults[index]!)}`);
        },
      },
      (machine, power) => this.#runScript(machine, power),
    );
    this.#clock = this.#loops.simulator.clock;
  }

  /** Returns when all copies have ended, or after an interrupt. Throws a `MurmurError` if training cannot start. */
  async run(): Promise<Pick<ScriptRun, 'copies' | 'failure'>> {
    const { signal, notify } = this.#components;
    let ending: 'finished' | 'failed' = 'failed';
    try {
      await this.#preload();
      const copies = await this.#loops.run(signal);
      const skipped = this.#init.setup.faults.length - this.#injectedFaults;
      if (skipped > 0) notify(`warning: the run ended before ${formatQuantity(skipped, 'fault')} could be injected`);
      ending = 'finished';
      return { copies };
    } catch (error) {
      if (!this.#isTraining) throw signal.aborted ? interruptedEarly() : error;
      if (signal.aborted) return { copies: [] };
      if (!isFailure(error)) throw error;
      return { copies: [], failure: error.message };
    } finally {
      await Promise.all(this.#copies.map((copy) => copy.kill()));
      this.#init.log({ ...this.#stamp, type: 'run-ended', ending: signal.aborted ? 'interrupted' : ending });
    }
  }

  get #stamp(): Pick<RunnerEvent, 'atMs' | 'peer'> {
    return { atMs: this.#clock.nowMs(), peer: 'runner' };
  }

  async #preload(): Promise<void> {
    const { peers, setup } = this.#init;
    const first = this.#spawn(0, peers);
    const connection = await Promise.race([first.peek(), rejectOnAbort(this.#components.signal)]);
    if (connection === null) throw earlyExitOf(await first.process, false);
    requireMemoryFor(machinesOf(setup, peers), connection);
    const { step, state } = connection.opening.options;
    const { notify } = this.#components;
    if (step) notify(`warning: the script resumes at step ${step}, so this run depends on the files of an earlier one`);
    if (state)
      notify(`simulated peers have simulated disks, so they neither read nor write their checkpoints in ${state}`);
    this.#watchForStall(stallLimitMs(setup, peers * parametersIn(connection.opening)));
    for (let index = 0; index < peers; index++)
      this.#preloaded.set(index, index === 0 ? first : this.#spawn(index, peers));
  }

  #spawn(index: number, peers: number): SimulatedCopy {
    const {
      command,
      setup: { seed, timeoutSeconds },
      outputFileOf,
    } = this.#init;
    const env = { ...this.#shareOf(index), ...copyVariables({ ...this.#init, peers, seed }, index) };
    const init = { ...this.#components, index, command, env, timeoutSeconds, outputFile: outputFileOf(index) };
    this.#copies.push(new SimulatedCopy(init));
    return this.#copies.at(-1)!;
  }

  async #runScript(machine: LoopMachine, power: AbortSignal): Promise<EndedProcess> {
    const { index } = machine;
    const copy = this.#preloaded.get(index) ?? this.#spawn(index, machine.peers);
    this.#preloaded.delete(index);
    power.addEventListener('abort', () => void this.#clock.pauseFor(() => copy.kill()));
    let connection = await this.#turn(power, () => copy.nextConnection());
    const hasJoined = connection !== null;
    while (connection !== null) {
      const lastLine = await this.#serve(machine, power, copy, connection);
      connection.end(lastLine);
      // Scripts that have finished may wait for each other, for example for the one that saves the model.
      if (machine.hasFinished) await this.#loops.barrier(machine);
      connection = await this.#turn(power, () => copy.nextConnection());
    }
    const [ended, results] = await this.#turn(power, () => Promise.all([copy.process, copy.results()]));
    for (const result of results) this.#init.log({ index, ...result, atMs: this.#clock.nowMs() });
    this.#init.log({ ...this.#stamp, type: 'peer-exited', index, ...ended.exit! });
    if (!this.#isTraining) throw earlyExitOf(ended, hasJoined);
    return ended;
  }

  /** Serves one `join` until the script leaves. If a request fails, returns the error response. */
  async #serve(
    machine: LoopMachine,
    power: AbortSignal,
    copy: SimulatedCopy,
    connection: ClientConnection,
  ): Promise<string> {
    const { name, budget, onStep } = this.#init;
    const sidecar = machine.connect({
      write: (level, text) => connection.write(logLine(level, text)),
      createSlots: (chunkValues) => TransferBuffer.create(chunkValues, inlinePool),
      defaults: { name, budget: budget ?? optionsIn(process.env).budget },
      resultsFile: copy.resultsFile,
    });
    // A script may also send requests within a step, such as a `log` before the optimizer's update.
    let stepMs = 0;
    const respond = async (response: object) => {
      const startMs = systemClock.nowMs();
      const next = await copy.unlessHung('taken a step or finished', connection.respond(response));
      stepMs += systemClock.nowMs() - startMs;
      if (next.op === 'step') {
        onStep?.(stepMs / next.steps);
        stepMs = 0;
      }
      if (next.op === 'step' && machine.index === 0) {
        this.#steps += next.steps;
        if (typeof next.learningRate === 'number') this.learningRates.add({ x: this.#steps, y: next.learningRate });
      }
      return next;
    };
    let message: ClientMessage = connection.opening;
    while (message.op !== 'leave') {
      let response: object;
      try {
        response = await sidecar.request(message);
      } catch (error) {
        if (!isFailure(error)) throw error;
        // A failure while leaving would only hide the first one.
        await sidecar.close(`of the error ${error.code}`).catch(() => {});
        return failureLine(error);
      }
      message = await this.#turn(power, () => respond(response));
    }
    await sidecar.close(departureSchema.parse(message).reason);
    return '';
  }

  /** Lets one script run while virtual time stands still. */
  #turn<T>(power: AbortSignal, work: () => Promise<T>): Promise<T> {
    this.#lastTurnMs = this.#clock.nowMs();
    return this.#clock.pauseFor(() => (power.aborted ? Promise.reject(power.reason) : work()));
  }

  #watchForStall(timeoutMs: number): void {
    const lastFaultMs = START_MS + Math.max(0, ...this.#init.setup.faults.map(({ atMs }) => atMs));
    const leftMs = Math.max(this.#lastTurnMs, lastFaultMs) + timeoutMs - this.#clock.nowMs();
    const hint = 'all of them wait for a peer, so check that the faults restart it or heal the network';
    if (leftMs >= 1) this.#clock.after(leftMs, () => this.#watchForStall(timeoutMs));
    else this.#loops.fail(timedOut('any simulated script to continue', timeoutMs, hint));
  }
}

function earlyExitOf(copy: EndedProcess, hasJoined: boolean): MurmurError {
  return copy.exit?.code === 0 && !hasJoined ? neverJoined(`copy ${copy.index}`) : exitedEarly(copy);
}

function stallLimitMs({ links, faults }: SimulatedSetup, parameters: number): number {
  const all = [links, ...faults.flatMap((fault) => (fault.kind === 'relink' ? fault.links : []))];
  const mbits = Math.min(
    ...all.flatMap(({ uplinkMbits, downlinkMbits }) => [uplinkMbits ?? [], downlinkMbits ?? []].flat()),
  );
  return STALL_MS + Math.round((32 * parameters) / (1000 * mbits));
}
