import type { SwarmNode } from '../../peer/engine/swarm-node.ts';
import type { LoopStatus } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { Mistakes } from './guards/mistakes.ts';
import type { StepMonitor } from './guards/step-monitor.ts';
import type { LoopSchedule } from './loop-schedule.ts';

/** The part of the status message that only own loops send, and this peer's reaction to that of the others. */
export class LoopStatusBoard {
  readonly mistakes: Mistakes;
  /** Whether any peer has stopped the run. */
  isDone = false;
  /** Set while this peer finishes together with the others. */
  final: LoopStatus['final'] = null;
  loadPhase: LoopStatus['loadPhase'];
  readonly batchSize: number | null;
  readonly hasLocalBuffers: boolean;
  /** Null for a loop that counts only its own steps. */
  readonly schedule: LoopSchedule | null;
  readonly #node: SwarmNode;
  readonly #monitor: StepMonitor;
  /** The peers that were seen before their first step, each with the step count that it had then. */
  readonly #seenWaiting = new Map<PeerName, number>();
  /** The peers that have asked this one for its initial weights, and so had yet to take a step. */
  readonly #askers = new Set<PeerName>();

  constructor(
    node: SwarmNode,
    monitor: StepMonitor,
    loop: Pick<LoopStatusBoard, 'batchSize' | 'hasLocalBuffers' | 'schedule'>,
  ) {
    this.mistakes = new Mistakes(node);
    this.hasLocalBuffers = loop.hasLocalBuffers;
    this.batchSize = loop.batchSize;
    this.schedule = loop.schedule;
    this.#monitor = monitor;
    this.#node = node;
  }

  get status(): LoopStatus {
    const { isDone, final, batchSize, hasLocalBuffers, schedule } = this;
    const { sketch, data } = this.mistakes;
    const { stepSize } = this.#monitor;
    return {
      isDone,
      sketch: sketch.values,
      final,
      stepSize,
      batchSize,
      hasLocalBuffers,
      schedule: schedule?.terms ?? null,
      idle: schedule?.stalls.idle,
      loadPhase: this.loadPhase,
      data: data && { framework: data.framework, samples: data.samples, fields: data.fields },
    };
  }

  /** Whether the loop splits data that all peers have. The peers are then no sites, however much their updates conflict. */
  get splitsData(): boolean {
    return this.mistakes.hasObserved('shared-data');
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
    if (this.schedule?.isComplete || this.#monitor.restarted?.isOver) this.stop();
  }

  /** Call once this peer has joined. A late one has to agree only with the peers that it found running. */
  onJoined(): void {
    const names = this.#node.members.liveNames();
    this.mistakes.onJoined(this.hasMetRunningPeer ? names.filter((name) => !this.#seenWaiting.has(name)) : names);
  }

  /** Call when a peer asks for this one's description. Its status messages may all be lost until it trains. */
  onAsked(peer: PeerName): void {
    if (this.#node.members.get(peer) !== undefined) this.#askers.add(peer);
  }

  /** Call after each status message. */
  check(peer: PeerName): void {
    const member = this.#node.members.get(peer);
    const theirs = member?.status?.loop;
    if (member === undefined || theirs === undefined) return;
    const { state, samples } = member.status!;
    const wasMissed = this.#askers.has(peer) && !this.#seenWaiting.has(peer);
    if (samples === 0 || state === 'joining' || state === 'ready' || wasMissed) this.#seenWaiting.set(peer, samples);
    if (theirs.isDone) this.stop();
    this.#monitor.compareWith(member);
    this.mistakes.compareWith(member);
  }
}
