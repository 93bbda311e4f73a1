import type { PeerEvent } from '../../peer/events/events.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import type { Fault } from '../../runner/simulator/faults.ts';
import { type FaultPlan, machineCount, runUnderFaults } from '../../runner/simulator/run-under-faults.ts';
import { type ComputeModel, VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { type Coding, START_MS } from '../../src/config/simulation.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { LoopMachine } from './loop-machine.ts';
import { LoopSimulator } from './loop-simulator.ts';

export interface VirtualLoopsInit extends FaultPlan {
  readonly seed: number;
  readonly peers: number;
  readonly links: LinkSettings | Links;
  readonly model: ComputeModel;
  readonly coding: Coding;
  readonly faults: readonly Fault[];
  readonly onEvent: (event: PeerEvent, index: number) => void;
}

/** What a machine runs, again after each restart. Once `power` has aborted, its outcome is ignored. */
export type LoopProgram<T> = (machine: LoopMachine, power: AbortSignal) => Promise<T>;

/** A swarm of simulated machines that all run one program, under a list of faults. */
export class VirtualLoops<T> {
  readonly simulator: LoopSimulator;
  readonly #init: VirtualLoopsInit;
  readonly #program: LoopProgram<T>;
  readonly #machines: readonly LoopMachine<T>[];
  readonly #running = new Set<LoopMachine>();
  readonly #waiting = new Set<LoopMachine>();
  readonly #changes = new Notifier();
  readonly #failure = new AbortController();

  constructor(init: VirtualLoopsInit, program: LoopProgram<T>) {
    const { peers, links, model, coding, faults, trace, onEvent } = init;
    const random = seededRandom(init.seed).fork('simulation');
    const clock = new VirtualClock(START_MS, systemClock);
    this.simulator = new LoopSimulator({ clock, links, trace, random: random.fork('links') });
    this.#init = init;
    this.#program = program;
    this.#machines = Array.from({ length: machineCount(peers, faults) }, (_, index) => {
      return new LoopMachine(this.simulator, new VirtualMachine(model, index, random.fork(`machine ${index}`)), {
        index,
        peers,
        coding,
        keepsCheckpoints: faults.some((fault) => fault.kind === 'crash' && fault.peer === index),
        emit: (event) => onEvent(event, index),
        run: (machine, power) => this.#runProgram(machine, power),
      });
    });
  }

  /** Returns the results of the programs that have ended, in the order of their machines. Throws what any of them throws. */
  async run(signal?: AbortSignal): Promise<T[]> {
    const { clock, hub } = this.simulator;
    const running = runUnderFaults({ clock, hub, machines: this.#machines, planned: this.#init.peers }, this.#init);
    try {
      const results = await clock.run(
        Promise.race([running, rejectOnAbort(signal), rejectOnAbort(this.#failure.signal)]),
      );
      return results.map(([, result]) => result);
    } finally {
      for (const machine of this.#running) machine.crash();
    }
  }

  /** Makes `run` throw. */
  fail(error: unknown): void {
    this.#failure.abort(error);
  }

  /** Waits until all running machines have called this. */
  async barrier(machine: LoopMachine): Promise<void> {
    this.#waiting.add(machine);
    this.#notify();
    while (this.#waiting.has(machine)) await this.#changes.wait();
  }

  #notify(): void {
    if ([...this.#running].every((machine) => this.#waiting.has(machine))) this.#waiting.clear();
    this.#changes.notify();
  }

  async #runProgram(machine: LoopMachine, power: AbortSignal): Promise<T> {
    const end = () => {
      this.#running.delete(machine);
      this.#notify();
    };
    this.#running.add(machine);
    power.addEventListener('abort', end);
    const result = await this.#program(machine, power);
    if (!power.aborted) end();
    return result;
  }
}
