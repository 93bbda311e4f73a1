import type { PeerEvent } from '../../peer/events/events.ts';
import type { LinkSettings, Links } from '../../protocols/transports/simulated/link-settings.ts';
import type { Trace } from '../../protocols/transports/simulated/trace.ts';
import type { Coding } from '../../scenarios/simulation.ts';
import { START_MS } from '../../scenarios/simulation.ts';
import { rejectOnAbort } from '../../src/support/linked-abort.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { seededRandom } from '../../src/support/random.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { VirtualClock } from '../../src/support/virtual-clock.ts';
import { type Fault, inject } from './faults.ts';
import { LoopMachine } from './loop-machine.ts';
import { LoopSimulator } from './loop-simulator.ts';
import type { ComputeModel } from './virtual-machine.ts';
import { VirtualMachine } from './virtual-machine.ts';

export interface VirtualLoopsInit {
  readonly seed: number;
  readonly peers: number;
  readonly links: LinkSettings | Links;
  readonly model: ComputeModel;
  readonly coding: Coding;
  readonly faults: readonly Fault[];
  readonly onEvent: (event: PeerEvent, index: number) => void;
  /** Called with the index of each fault that is injected. */
  readonly onFault?: (index: number) => void;
  readonly trace?: Trace | undefined;
}

/** What a machine runs, again after each restart. Once `power` has aborted, its outcome is ignored. */
export type LoopProgram<T> = (machine: LoopMachine, power: AbortSignal) => Promise<T>;

/** A swarm of simulated machines that all run one program, under a list of faults. */
export class VirtualLoops<T> {
  readonly simulator: LoopSimulator;
  readonly #init: VirtualLoopsInit;
  readonly #program: LoopProgram<T>;
  readonly #machines: readonly LoopMachine[];
  readonly #running = new Set<LoopMachine>();
  readonly #waiting = new Set<LoopMachine>();
  readonly #results = new Map<LoopMachine, T>();
  readonly #changes = new Notifier();
  readonly #failure = new AbortController();
  #pendingStarts: number;

  constructor(init: VirtualLoopsInit, program: LoopProgram<T>) {
    const { peers, links, model, coding, faults, trace, onEvent } = init;
    const random = seededRandom(init.seed).fork('simulation');
    const clock = new VirtualClock(START_MS, systemClock);
    this.simulator = new LoopSimulator({ clock, links, trace, random: random.fork('links') });
    this.#init = init;
    this.#program = program;
    this.#pendingStarts = faults.filter(({ kind }) => kind === 'start').length;
    const count = Math.max(peers, ...faults.map((fault) => ('peer' in fault ? fault.peer + 1 : 0)));
    this.#machines = Array.from({ length: count }, (_, index) => {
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
    const { peers, faults } = this.#init;
    const { clock } = this.simulator;
    for (const machine of this.#machines.slice(0, peers)) machine.start();
    for (const [index, fault] of faults.entries()) clock.after(fault.atMs, () => this.#inject(fault, index));
    const isOver = () => this.#running.size === 0 && (this.#results.size > 0 || this.#pendingStarts === 0);
    try {
      await clock.run(Promise.race([this.#until(isOver), rejectOnAbort(signal), rejectOnAbort(this.#failure.signal)]));
    } finally {
      for (const machine of this.#running) machine.crash();
    }
    return this.#machines.filter((machine) => this.#results.has(machine)).map((machine) => this.#results.get(machine)!);
  }

  /** Makes `run` throw. */
  fail(error: unknown): void {
    this.#failure.abort(error);
  }

  /** Waits until all running machines have called this. */
  async barrier(machine: LoopMachine): Promise<void> {
    this.#waiting.add(machine);
    this.#notify();
    await this.#until(() => !this.#waiting.has(machine));
  }

  async #until(condition: () => boolean): Promise<void> {
    while (!condition()) await this.#changes.wait();
  }

  #notify(): void {
    if ([...this.#running].every((machine) => this.#waiting.has(machine))) this.#waiting.clear();
    this.#changes.notify();
  }

  #inject(fault: Fault, index: number): void {
    if (fault.kind === 'start') this.#pendingStarts--;
    // A peer that starts after the end would find nobody.
    if (this.#machines.some(({ hasFinished }) => hasFinished) && (fault.kind === 'start' || fault.kind === 'crash'))
      return;
    if (fault.kind === 'start' && this.#running.has(this.#machines[fault.peer]!)) return;
    this.#init.onFault?.(index);
    inject(fault, this.#machines, this.simulator.hub);
  }

  #runProgram(machine: LoopMachine, power: AbortSignal): void {
    const end = () => {
      this.#running.delete(machine);
      this.#notify();
    };
    this.#running.add(machine);
    power.addEventListener('abort', end);
    this.#program(machine, power).then(
      (result) => {
        if (power.aborted) return;
        this.#results.set(machine, result);
        end();
      },
      (error) => power.aborted || this.fail(error),
    );
  }
}
