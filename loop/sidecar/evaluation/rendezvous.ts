import { hash } from 'node:crypto';
import type { SwarmNode } from '../../../peer/engine/swarm-node.ts';
import {
  type Criterion,
  decodeEvaluationMessage,
  type EvaluationMessage,
  encodeEvaluationMessage,
  MAX_ORIGINS,
  MAX_PARTICIPANTS,
  type Opening,
  type Report,
  type Result,
  type Ticket,
  type Waiting,
} from '../../../protocols/evaluation/messages.ts';
import type { NetworkAndClock } from '../../../protocols/network.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { isFailure } from '../../../src/support/errors.ts';
import { firstNotified, Notifier, Timeout } from '../../../src/support/notifier.ts';
import { RateLimit } from '../../../src/support/rate-limit.ts';
import { pool } from './pooling.ts';

/** Gossip may lose a message, so a peer repeats its own at this interval for as long as it waits. */
const REPEAT_MS = 1_000;
/** An overdue peer gives the one before it this long to open the evaluation. A call expires as soon, unless it is repeated. */
const GRACE_MS = 5_000;
const MESSAGE_RATE = { perSecond: 200, burst: 2 * MAX_PARTICIPANTS };

export interface RendezvousComponents extends NetworkAndClock {
  readonly node: SwarmNode;
}

export interface Patience {
  readonly ms: number;
  readonly signal: AbortSignal;
}

/** An evaluation in which this peer takes part. */
export interface Meeting {
  readonly opening: Opening;
  readonly leader: PeerName;
  readonly reports: Map<Ticket, Report>;
  result: Result | null;
}

/** Finds the peers that call `evaluate` at the same time, and agrees with them on a model and on its scores. */
export class Rendezvous {
  /** A peer without one adopts that of another, so that its site counts in the choice of the best model. */
  criterion: Criterion | null;
  readonly #components: RendezvousComponents;
  readonly #topic: string;
  readonly #changes = new Notifier();
  readonly #limit = new RateLimit(MESSAGE_RATE);
  /** The latest call of each peer, and whether an opening has named it. */
  readonly #calls = new Map<PeerName, Waiting & { isTaken: boolean; readonly atMs: number }>();
  /** The peers that have missed an evaluation. Nobody waits for them until they call again. */
  readonly #absent = new Set<PeerName>();
  #count = 0;
  #ticket: Ticket = -1;
  #meeting: Meeting | null = null;
  #lastResult: Result | null = null;

  constructor(components: RendezvousComponents, topic: string, criterion: Criterion | null) {
    this.criterion = criterion;
    this.#components = components;
    this.#topic = topic;
  }

  /** Subscribes to the topic. Call it before the network starts. */
  subscribe(): void {
    this.#components.network.subscribe(this.#topic, (from, bytes) => this.#onMessage(from, bytes));
  }

  /** Waits for the other training peers, or until the patience of any waiting one ends. Throws the signal's reason. */
  async meet(rank: number, buffers: Opening['buffers'], { ms, signal }: Patience): Promise<Meeting> {
    const { node, clock } = this.#components;
    const deadlineMs = clock.nowMs() + ms;
    this.#ticket = hash('sha256', `${node.identity.origin}/${this.#count++}`, 'buffer').readUIntBE(0, 6);
    this.#meeting = null;
    const call = (): Waiting => {
      const own = { ticket: this.#ticket, origin: node.identity.origin, published: node.exchange.published };
      return { kind: 'waiting', ...own, rank, criterion: this.criterion, isOverdue: clock.nowMs() >= deadlineMs };
    };
    const meeting = await this.#repeating(call, signal, () => {
      const waiting = [...this.#calls].filter(([peer]) => this.#isWaiting(peer) && this.#isTraining(peer));
      const calls = waiting.map(([, each]) => each).sort((a, b) => a.rank - b.rank || a.ticket - b.ticket);
      const isDue = calls.some(({ isOverdue }) => isOverdue) || this.#awaited().length === 0;
      const leads = (isDue && calls[0]?.ticket === this.#ticket) || clock.nowMs() >= deadlineMs + GRACE_MS;
      if (this.#meeting === null && leads) this.#open([call(), ...calls], buffers);
      return this.#meeting;
    });
    for (const peer of this.#missing(meeting)) if (!this.#isWaiting(peer)) this.#absent.add(peer);
    return meeting;
  }

  /** Waits for the reports of the other participants. The first peer that stops waiting decides for all. */
  pool(own: Pick<Report, 'progress' | 'site' | 'scores'>, { ms, signal }: Patience): Promise<Result> {
    const { clock } = this.#components;
    const meeting = this.#meeting!;
    const { ticket: evaluation, participants } = meeting.opening;
    const deadlineMs = clock.nowMs() + ms;
    const report = (): Report => ({ kind: 'report', ticket: this.#ticket, evaluation, ...own });
    // A peer that has gone on, or is finishing, may hold a result that has yet to arrive.
    const isGone = (ticket: Ticket) =>
      [...this.#calls].some(([peer, call]) => call.ticket === ticket && !this.#isLive(peer));
    return this.#repeating(report, signal, () => {
      const isComplete = participants.every((ticket) => meeting.reports.has(ticket) || isGone(ticket));
      if (meeting.result === null && (isComplete || clock.nowMs() >= deadlineMs))
        this.#send({ kind: 'result', evaluation, ...pool([...meeting.reports.values()]) });
      return meeting.result;
    });
  }

  /** Returns the training peers that do not take part. */
  #missing({ opening }: Meeting): PeerName[] {
    return this.#trainers().filter((peer) => !opening.participants.includes(this.#calls.get(peer)?.ticket ?? -1));
  }

  #awaited(): PeerName[] {
    return this.#trainers().filter((peer) => !this.#isWaiting(peer) && !this.#absent.has(peer));
  }

  #trainers(): PeerName[] {
    return this.#components.node.members.live().flatMap(({ name }) => (this.#isTraining(name) ? name : []));
  }

  #isWaiting(peer: PeerName): boolean {
    const call = this.#calls.get(peer);
    return call?.isTaken === false && this.#components.clock.nowMs() < call.atMs + GRACE_MS;
  }

  #isLive(peer: PeerName): boolean {
    return peer === this.#components.network.self || this.#components.node.members.get(peer)?.live === true;
  }

  #isTraining(peer: PeerName): boolean {
    const { node, network } = this.#components;
    const { state, loop } = node.members.get(peer)?.status ?? {};
    return peer === network.self || (this.#isLive(peer) && (state === 'ready' || state === 'training') && !loop?.final);
  }

  #open(calls: readonly Waiting[], buffers: Opening['buffers']): void {
    const vector = new Map(this.#components.node.exchange.inbox.taken.entries());
    for (const { origin, published } of calls) vector.set(origin, Math.max(published, vector.get(origin) ?? 0));
    const participants = [...new Set(calls.map(({ ticket }) => ticket))].slice(0, MAX_PARTICIPANTS);
    this.#send({
      kind: 'opening',
      ticket: this.#ticket,
      participants,
      vector: [...vector].slice(-MAX_ORIGINS),
      buffers,
    });
  }

  async #repeating<T>(message: () => EvaluationMessage, signal: AbortSignal, outcome: () => T | null): Promise<T> {
    const { clock, node } = this.#components;
    for (;;) {
      this.#send(message());
      using repetition = new Timeout(clock, REPEAT_MS);
      while (!repetition.hasElapsed) {
        signal.throwIfAborted();
        const found = outcome();
        if (found !== null) return found;
        await firstNotified([this.#changes, node.members.changes, repetition], signal);
      }
    }
  }

  #send(message: EvaluationMessage): void {
    const { network } = this.#components;
    network.publish(this.#topic, encodeEvaluationMessage(message));
    this.#record(network.self, message);
  }

  #onMessage(from: PeerName, bytes: Uint8Array): void {
    const { node, clock, network } = this.#components;
    if (node.members.get(from) === undefined || !this.#limit.allows(from, clock.nowMs())) return;
    try {
      const message = decodeEvaluationMessage(bytes);
      const { opening, leader } = this.#meeting ?? {};
      // The author has missed the answer.
      if (message.kind === 'waiting' && leader === network.self && opening!.participants.includes(message.ticket))
        this.#send(opening!);
      if (message.kind === 'report' && message.evaluation === this.#lastResult?.evaluation)
        this.#send(this.#lastResult);
      this.#record(from, message);
    } catch (error) {
      if (!isFailure(error, 'MESSAGE_INVALID')) throw error;
      node.reporter.invalid(from, error.message);
    }
  }

  #record(from: PeerName, message: EvaluationMessage): void {
    const meeting = this.#meeting;
    if (message.kind === 'waiting') {
      const known = this.#calls.get(from);
      const isTaken =
        known?.ticket === message.ticket ? known.isTaken : meeting?.opening.participants.includes(message.ticket);
      this.#calls.set(from, { ...message, isTaken: isTaken ?? false, atMs: this.#components.clock.nowMs() });
      this.#absent.delete(from);
      this.criterion ??= message.criterion;
    } else if (message.kind === 'opening') {
      for (const call of this.#calls.values()) call.isTaken ||= message.participants.includes(call.ticket);
      if (message.participants.includes(this.#ticket))
        this.#meeting ??= { opening: message, leader: from, reports: new Map(), result: null };
    } else if (message.kind === 'report') {
      // If two peers have opened at once, a participant may have followed the other.
      const scores = message.evaluation === meeting?.opening.ticket ? message.scores : {};
      if (meeting?.opening.participants.includes(message.ticket))
        meeting.reports.set(message.ticket, { ...message, scores });
    } else if (message.evaluation === meeting?.opening.ticket) {
      meeting.result ??= message;
      this.#lastResult = meeting.result;
    }
    this.#changes.notify();
  }
}
