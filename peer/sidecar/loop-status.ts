import type { LoopStatus } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { SwarmNode } from '../engine/swarm-node.ts';
import { BatchSketch } from './guards/batch-sketch.ts';
import type { SplitData } from './guards/data-check.ts';
import { differenceOf } from './guards/data-check.ts';
import type { StepMonitor } from './guards/step-monitor.ts';
import type { LoopSchedule } from './loop-schedule.ts';

/** The part of the status message that only own loops send, and this peer's reaction to that of the others. */
export class LoopStatusBoard {
  readonly sketch = new BatchSketch();
  /** Whether any peer has stopped the run. */
  isDone = false;
  /** Set while this peer finishes together with the others. */
  final: LoopStatus['final'] = null;
  loadPhase: LoopStatus['loadPhase'];
  readonly batchSize: number | null;
  /** Null for a loop that counts only its own steps. */
  readonly schedule: LoopSchedule | null;
  readonly #node: SwarmNode;
  readonly #monitor: StepMonitor;
  /** The peers that were seen before their first step, each with the step count that it had then. */
  readonly #seenWaiting = new Map<PeerName, number>();
  #hasWarned = false;
  #data: SplitData | undefined;
  #hasWarnedOfData = false;

  constructor(node: SwarmNode, monitor: StepMonitor, loop: Pick<LoopStatusBoard, 'batchSize' | 'schedule'>) {
    this.batchSize = loop.batchSize;
    this.schedule = loop.schedule;
    this.#monitor = monitor;
    this.#node = node;
  }

  get status(): LoopStatus {
    const { isDone, sketch, final, batchSize, schedule } = this;
    const { stepSize } = this.#monitor;
    return {
      isDone,
      sketch: sketch.values,
      final,
      stepSize,
      batchSize,
      schedule: schedule?.terms ?? null,
      idle: schedule?.stalls.idle,
      loadPhase: this.loadPhase,
      data: this.#data && { samples: this.#data.samples, fields: this.#data.fields },
    };
  }

  /** Whether some live peer was already running when this one met it, and so had not waited for it. */
  get hasMetRunningPeer(): boolean {
    return this.#node.members.live().some(({ name, status }) => status !== null && !this.#seenWaiting.has(name));
  }

  /** Whether some peer had a step count before it began to train, which it can only have from a checkpoint. */
  get hasMetResumingPeer(): boolean {
    return [...this.#seenWaiting.values()].some((steps) => steps > 0);
  }

  /** Asks all peers to end their loops. Each of them repeats the request, so that it outlives this peer. */
  stop(): void {
    if (this.isDone) return;
    this.isDone = true;
    this.#node.announce();
  }

  /** Call after the steps of a sync have been counted. It ends the run once the swarm has done its work. */
  advance(steps: number): void {
    this.schedule?.advance(steps);
    const { restarted, finishedSite } = this.#monitor;
    if (this.schedule?.isComplete || restarted?.isOver || finishedSite.isOver) this.stop();
  }

  /** See `BatchSketch.endSync`. A new sketch is announced at once, because a short run may not send another status. */
  endSync(gradient: readonly number[], isNormalized: boolean): void {
    if (this.sketch.values !== null) return;
    this.sketch.endSync(gradient, isNormalized);
    if (this.sketch.values === null) return;
    this.#node.announce();
    for (const { name } of this.#node.members.live()) this.check(name);
  }

  /** Announces the data that the loop has split, and compares it with that of the other peers. */
  checkData(data: SplitData): void {
    this.#data = data;
    this.#node.announce();
    for (const { name } of this.#node.members.live()) this.check(name);
  }

  /** Call after each status message. */
  check(peer: PeerName): void {
    const member = this.#node.members.get(peer);
    const theirs = member?.status?.loop;
    if (member === undefined || theirs === undefined) return;
    const { state, samples } = member.status!;
    if (samples === 0 || state === 'joining' || state === 'ready') this.#seenWaiting.set(peer, samples);
    if (theirs.isDone) this.stop();
    this.#monitor.compareWith(member);
    const difference = this.#data && theirs.data && !this.#hasWarnedOfData && differenceOf(this.#data, theirs.data);
    if (difference) {
      this.#hasWarnedOfData = true;
      this.#node.reporter.otherData(member, difference);
    }
    if (this.#hasWarned || theirs.sketch === null || !this.sketch.matches(theirs.sketch)) return;
    this.#hasWarned = true;
    this.#node.reporter.sameBatches(member);
  }
}
