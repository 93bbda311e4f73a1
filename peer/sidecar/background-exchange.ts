import { MAX_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import { MAX_MAGNITUDE } from '../../src/sum/fixed-point.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { firstNotified, Notifier, Timeout } from '../../src/support/notifier.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import type { RoundPlanner } from '../controller/round-planner.ts';
import type { SwarmNode } from '../swarm-node.ts';
import type { RoundPublisher } from './round-publisher.ts';
import type { SendAllowance } from './send-allowance.ts';
import type { StreamedReplica } from './streamed-replica.ts';

/** A round waits until it may use this many bytes per tensor and partition, so that it is not mostly headers. */
const MIN_BYTES_PER_SLICE = 32;
/** The interval at which a round that is held back checks its allowance again. */
const RECHECK_MS = 250;
/**
 * Rounds to publish after the one that covers the last step. In a short run, much of what a peer has learned is still
 * in the residual at the end.
 */
const CLOSING_ROUNDS = 1;
/** A jump counts as published after rounds of this many bits per parameter in all, which leave under 1% of it. */
const JUMP_BITS = 8;

export interface BackgroundExchangeComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly replica: StreamedReplica;
  readonly publisher: RoundPublisher;
  readonly planner: RoundPlanner;
  readonly allowance: SendAllowance;
  /** See `StreamedReplicaComponents`. */
  readonly pause: () => Promise<void>;
  /** Writes a checkpoint now, if the peer keeps any. */
  readonly checkpoint: () => Promise<void>;
}

/**
 * Publishes the residual and applies received updates while the user's loop runs. It never blocks the loop: if the link
 * cannot keep up, rounds are skipped and their steps accumulate in the residual.
 */
export class BackgroundExchange {
  /** Notified after updates have been applied, and after each round. */
  readonly changes = new Notifier();
  readonly #components: BackgroundExchangeComponents;
  readonly #config: SwarmConfig;
  readonly #wake = new Notifier();
  readonly #stop = new AbortController();
  /** The number of steps in the residual that no round has covered yet. */
  #pendingSteps = 0;
  /** The planned bits per parameter of the next round. Without any plan, the closing round only follows a flush. */
  #rate = MIN_DENSE_RATE;
  #closingRounds = 0;
  #isClosing = false;
  /** For each partition with a jump in its residual, the bits per parameter that it still has to publish. */
  readonly #jumpBits = new Map<number, number>();
  #isPublishing = false;
  /** The step count at the start of the last round. */
  #publishedStep = 0;
  /** The time spent on encoding and decoding since the last round. */
  #codingMs = 0;

  constructor(components: BackgroundExchangeComponents, config: SwarmConfig) {
    this.#components = components;
    this.#config = config;
  }

  /** Runs until `stop` is called. Throws TRAINING_DIVERGED. */
  async run(): Promise<void> {
    const { node, clock } = this.#components;
    const { inbox, source } = node.exchange;
    const { signal } = this.#stop;
    while (!signal.aborted) {
      const jumped = this.#nextJump();
      const rate = jumped === undefined ? this.#nextRate() : null;
      if (rate !== null) await this.#publishRound(rate);
      else if (jumped !== undefined && this.#mayFlush(jumped)) await this.#flush(jumped);
      else if (this.hasUnapplied) await this.absorb();
      else {
        const recheck = this.isIdle ? [] : [new Timeout(clock, RECHECK_MS)];
        await firstNotified([this.#wake, inbox.arrivals, source.progress, ...recheck], signal);
        recheck[0]?.cancel();
      }
    }
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Records that the residual has gained this many steps, to be published at up to `rate` bits per parameter. */
  addSteps(steps: number, rate: number): void {
    this.#rate = rate;
    this.#pendingSteps += steps;
    this.#wake.notify();
  }

  /** Records that a range of the residual holds a jump. What the rounds leave of it is published when closing. */
  addJump({ low, high }: Range): void {
    for (let partition = 0; partition < this.#config.exchange.partitions; partition++) {
      const range = this.#rangeOf(partition);
      if (range.low < high && low < range.high) this.#jumpBits.set(partition, JUMP_BITS);
    }
  }

  /** Schedules the rest of all jumps and then the closing rounds, if this peer has changed the weights at all. */
  close(): void {
    for (const partition of this.#jumpBits.keys()) {
      if (this.#largestIn(partition) === 0) this.#jumpBits.delete(partition);
    }
    if (this.#pendingSteps + this.#publishedStep + this.#jumpBits.size > 0) this.#closingRounds = CLOSING_ROUNDS;
    this.#isClosing = true;
    this.#wake.notify();
  }

  /** Whether there is nothing left to publish. */
  get isIdle(): boolean {
    return this.#pendingSteps === 0 && this.#closingRounds === 0 && !this.#isPublishing;
  }

  /** Whether any received update or snapshot has not been applied yet. */
  get hasUnapplied(): boolean {
    const { inbox, catchUp } = this.#components.node.exchange;
    return inbox.waiting > 0 || catchUp!.ready;
  }

  /** Applies the downloaded snapshot, if there is one, and then the received updates. */
  async absorb(): Promise<void> {
    const { node, clock, replica } = this.#components;
    const { exchange, reporter, metrics } = node;
    const { origin } = replica.replica;
    await replica.exclusively(async () => {
      if (exchange.catchUp!.ready) reporter.drifted(await exchange.catchUp!.adopt());
      const startMs = clock.nowMs();
      const arrived = exchange.inbox.take((times) => metrics.delays.applied(times, startMs));
      exchange.inbox.acknowledge();
      for (const [index, frame] of arrived.entries()) {
        if (index > 0) await this.#components.pause();
        reporter.drifted(await this.#timed(() => replica.absorb([frame])));
      }
    });
    // The last checkpoint's shared sum has updates that will now be published again, so a resume would add them twice.
    if (replica.replica.origin !== origin) await this.#components.checkpoint();
    this.changes.notify();
  }

  /** Returns the next partition to flush. A peer without receivers has none, because its closing round is exact. */
  #nextJump(): number | undefined {
    const hasReceivers = this.#isClosing && this.#components.node.members.live().length > 0;
    return hasReceivers ? this.#jumpBits.keys().next().value : undefined;
  }

  #mayFlush(partition: number): boolean {
    const { node, allowance } = this.#components;
    const { members, exchange } = node;
    if (exchange.catchUp!.isStale || this.#backlog() > 1) return false;
    const { low, high } = this.#rangeOf(partition);
    const wanted = (MAX_RATE * (high - low)) / 8;
    return allowance.available(wanted, members.live().length, exchange.source.hasLaggingSubscriber) >= wanted;
  }

  /** Publishes a partition at the highest rate, however slow the link is. */
  async #flush(partition: number): Promise<void> {
    const { replica, publisher, allowance, pause } = this.#components;
    // An update carries values of limited size, so a very large jump takes several.
    const isClipped = this.#largestIn(partition) > (MAX_MAGNITUDE / 2) * replica.replica.unit;
    allowance.spend(await replica.exclusively(() => publisher.publish(partition, MAX_RATE, this.#publishedStep)));
    if (!isClipped) this.#jumpBits.delete(partition);
    await pause();
    if (this.hasUnapplied) await this.absorb();
  }

  /** Returns the largest magnitude in a partition of the residual. */
  #largestIn(partition: number): number {
    const { residual } = this.#components.replica.replica;
    const { low, high } = this.#rangeOf(partition);
    let largest = 0;
    for (let i = low; i < high; i++) largest = Math.max(largest, Math.abs(residual[i]!));
    return largest;
  }

  #rangeOf(partition: number): Range {
    return partitionRange(partition, this.#config.exchange.partitions, this.#config.layout.size);
  }

  /** Returns the bits per parameter of the next round, or null if no round should start now. */
  #nextRate(): number | 'exact' | null {
    const { node, allowance } = this.#components;
    const { members, exchange } = node;
    const { layout, exchange: settings } = this.#config;
    if (this.isIdle || exchange.catchUp!.isStale) return null;
    const receivers = members.live().length;
    if (receivers === 0 && this.#pendingSteps === 0) return 'exact';
    // One round may be in flight while the next is encoded.
    if (this.#backlog() > settings.partitions) return null;
    const wanted = (this.#rate * layout.size) / 8;
    const bytes = allowance.available(wanted, receivers, exchange.source.hasLaggingSubscriber);
    const least = MIN_BYTES_PER_SLICE * (layout.tensors.length + settings.partitions);
    return bytes < Math.min(wanted, least) ? null : (this.#rate * bytes) / wanted;
  }

  async #publishRound(rate: number | 'exact'): Promise<void> {
    const { node, clock, replica, publisher, planner, allowance, pause } = this.#components;
    const { partitions } = this.#config.exchange;
    const step = node.metrics.swarm.own;
    if (this.#pendingSteps === 0) this.#closingRounds--;
    this.#pendingSteps = 0;
    this.#isPublishing = true;
    let bytes = 0;
    let sentMs: number | null = null;
    for (let partition = 0; partition < partitions && !this.#stop.signal.aborted; partition++) {
      // Only the last frame carries the new step count, so that it tells receivers when they have the whole round.
      const frameStep = partition === partitions - 1 ? step : this.#publishedStep;
      const publish = () => this.#timed(() => publisher.publish(partition, rate, frameStep));
      const owed = (this.#jumpBits.get(partition) ?? 0) - (rate === 'exact' ? JUMP_BITS : rate);
      if (owed > 0) this.#jumpBits.set(partition, owed);
      else this.#jumpBits.delete(partition);
      bytes += await replica.exclusively(publish);
      sentMs ??= clock.nowMs();
      if (partition === partitions - 1) planner.link.sent(node.exchange.published, bytes, sentMs);
      await pause();
      if (this.hasUnapplied) await this.absorb();
    }
    this.#isPublishing = false;
    this.#publishedStep = step;
    allowance.spend(bytes);
    if (rate !== 'exact') planner.recordCoding(this.#codingMs, rate);
    this.#codingMs = 0;
    this.changes.notify();
  }

  /** Returns the number of updates that the slowest active subscriber has not acknowledged. */
  #backlog(): number {
    const { node, clock } = this.#components;
    const isAwaited = (peer: PeerName) => node.members.isAwaited(peer);
    return node.exchange.source.backlog(node.exchange.published, isAwaited, clock.nowMs());
  }

  async #timed<T>(coding: () => Promise<T>): Promise<T> {
    const { node, clock } = this.#components;
    const startMs = clock.nowMs();
    const result = await coding();
    const tookMs = clock.nowMs() - startMs;
    this.#codingMs += tookMs;
    node.metrics.counters.codecMs += tookMs;
    return result;
  }
}
