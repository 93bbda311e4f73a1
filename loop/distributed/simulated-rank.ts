import type { Machine } from '../../runner/simulator/run-under-faults.ts';
import type { VirtualMachine } from '../../runner/simulator/virtual-machine.ts';
import { sleep } from '../../src/system/clock.ts';
import type { VirtualClock } from '../../src/system/virtual-clock.ts';
import { positionsInStep } from './backward-pass.ts';
import type { OperationQueue } from './operation-queue.ts';
import type { RankReporter } from './rank-reporter.ts';
import type { TraceEntry } from './trace.ts';

export interface SimulatedRankComponents {
  readonly clock: VirtualClock;
  readonly timing: VirtualMachine;
  readonly operations: OperationQueue;
  readonly createReporter: () => RankReporter;
  readonly trace: AsyncIterator<TraceEntry, void>;
  readonly onStep: (learningRate: number | null) => void;
  readonly onCrash: () => void;
}

/** Replays the trace of one rank on the virtual clock. */
export class SimulatedRank implements Machine<void> {
  life: Promise<void> | null = null;
  /** That of the script's latest `join`. */
  reporter: RankReporter;
  readonly #components: SimulatedRankComponents;
  /** Whether the time of the current step has passed. */
  #hasComputed = false;

  constructor(components: SimulatedRankComponents) {
    this.#components = components;
    this.reporter = components.createReporter();
  }

  get hasFinished(): boolean {
    return this.reporter.hasFinished;
  }

  start(): void {
    this.life = this.#replay();
  }

  crash(): void {
    this.#components.onCrash();
  }

  freezeDisk(): void {}

  slow(slowness: number): void {
    this.#components.timing.slowness = slowness;
  }

  async #replay(): Promise<void> {
    for (let entry = await this.#next(); entry !== null; entry = await this.#next()) await this.#apply(entry);
    this.reporter.finish(null);
  }

  async #next(): Promise<TraceEntry | null> {
    const { clock, trace } = this.#components;
    return (await clock.pauseFor(() => trace.next())).value ?? null;
  }

  async #apply(entry: TraceEntry): Promise<void> {
    const { clock, timing, operations, createReporter, onStep } = this.#components;
    if (entry.type === 'model' && this.hasFinished) this.reporter = createReporter();
    const { reporter } = this;
    switch (entry.type) {
      case 'group':
        return operations.addGroup(entry);
      case 'operation':
        return operations.issue(entry);
      case 'wait':
        return this.#wait(entry.operations);
      case 'backward':
        return this.#backward();
      case 'step':
        await this.#compute(this.#beginStep());
        this.#hasComputed = false;
        reporter.countStep();
        return onStep(entry.learningRate);
      case 'model':
        return reporter.describe(entry);
      case 'log':
        return reporter.log(entry.values);
      case 'evaluation':
        await sleep(clock, timing.evaluationMs());
        return reporter.logEvaluation(entry);
      case 'warning':
        return reporter.warn(entry);
      case 'finish':
        return reporter.finish(entry.fingerprint);
    }
  }

  /** DDP waits for the futures of its buckets at the end of the pass, where Python cannot see it. */
  async #backward(): Promise<void> {
    const entries: TraceEntry[] = [];
    for (let entry = await this.#next(); entry !== null && entry.type !== 'backward-end'; entry = await this.#next())
      entries.push(entry);
    const stepMs = this.#beginStep();
    let done = 0;
    for (const [index, position] of positionsInStep(entries).entries()) {
      await this.#compute(stepMs * (position - done));
      done = position;
      await this.#apply(entries[index]!);
    }
    await this.#compute(stepMs * (1 - done));
    await this.#wait(entries.flatMap((entry) => (entry.type === 'future' ? entry.operation : [])));
  }

  /** Returns the time that the current step still takes. */
  #beginStep(): number {
    this.reporter.start();
    const stepMs = this.#hasComputed ? 0 : this.#components.timing.stepsMs(1);
    this.#hasComputed = true;
    return stepMs;
  }

  async #compute(ms: number): Promise<void> {
    this.reporter.computeMs += ms;
    if (ms > 0) await sleep(this.#components.clock, ms);
  }

  async #wait(ids: readonly number[]): Promise<void> {
    const { clock, operations } = this.#components;
    const startMs = clock.nowMs();
    await operations.wait(ids);
    this.reporter.countWait(clock.nowMs() - startMs);
  }
}
