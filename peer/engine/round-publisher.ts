import { densityAtRate, MAX_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { batchesOf } from '../../src/support/batches.ts';
import type { Clock } from '../../src/support/clock.ts';
import type { Mutex } from '../../src/support/mutex.ts';
import type { SwarmConfig } from '../../src/swarm-config.ts';
import { BitReservoir } from '../planner/bit-reservoir.ts';
import type { RoundPlanner } from '../planner/round-planner.ts';
import type { SendAllowance } from '../planner/send-allowance.ts';
import { MAX_STREAMED_RATE } from '../planner/stream-plan.ts';
import type { ExchangeSetting } from '../replica/publishing/publisher.ts';
import type { PublishedUpdate, ReplicaHost, RoundConditions, UpdatePart } from '../replica/replica-host.ts';
import { UnpublishedWork } from '../sync/unpublished-work.ts';
import type { SwarmNode } from './swarm-node.ts';

/** A round waits until it may use this many bytes per tensor and partition, so that it is not mostly headers. */
const MIN_BYTES_PER_SLICE = 32;
/** A streamed partition is skipped while a receiver has not acknowledged this many. */
const MAX_STREAMED_BACKLOG = 16;
/** The same for the whole model. Its updates are much larger, so a longer queue would clog a slow link. */
const MAX_WHOLE_BACKLOG = 1;

/** Returns how many updates may be unacknowledged, in a pass of this many updates and rounds. */
export function maxBacklogOf(passUpdates: number, passRounds: number): number {
  return (passRounds === 1 ? MAX_WHOLE_BACKLOG : MAX_STREAMED_BACKLOG) * Math.ceil(passUpdates / passRounds);
}

export interface RoundPublisherComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly replica: ReplicaHost;
  readonly planner: RoundPlanner;
  readonly allowance: SendAllowance;
  /** Held while the shared sum and the inbox must agree. */
  readonly mutex: Mutex;
  /** Awaited after each partition. Returns false to abandon the round. */
  readonly betweenPartitions: () => Promise<boolean>;
}

/**
 * Publishes the residual, one partition per update, at the pace that the link, the budget and the receivers allow. If
 * they cannot keep up, rounds are skipped and their steps accumulate in the residual.
 */
export class RoundPublisher {
  readonly work: UnpublishedWork;
  readonly #components: RoundPublisherComponents;
  readonly #layout: TensorLayout;
  readonly #reservoir = new BitReservoir();
  #isPublishing = false;
  /** The sample count that the last complete round has announced. */
  #publishedSamples = 0;
  /** The total time of encoding. */
  #encodingMs = 0;

  constructor(components: RoundPublisherComponents, { layout, exchange }: SwarmConfig) {
    this.work = new UnpublishedWork(layout.size, exchange.partitions);
    this.#components = components;
    this.#layout = layout;
  }

  get isIdle(): boolean {
    return this.work.isEmpty && !this.#isPublishing;
  }

  /** The number of updates that the slowest active subscriber has not acknowledged. */
  backlog(isAwaited = (peer: PeerName) => this.#isAwaited(peer)): number {
    const { node, clock } = this.#components;
    return node.exchange.source.backlog(node.exchange.published, isAwaited, clock.nowMs());
  }

  /** Sends the update of a round that the replica has published together with its steps. */
  sendRound(update: PublishedUpdate): void {
    this.#send(update);
  }

  /** Starts to publish a round or to flush a partition. Returns null if neither is due or allowed now. */
  publishNext(conditions: () => RoundConditions): Promise<void> | null {
    const { members, exchange } = this.#components.node;
    if (this.work.isEmpty || exchange.catchUp.isStale) return null;
    const receivers = members.live().length;
    const round = conditions();
    const flushed = this.work.nextFlush(receivers > 0);
    if (flushed !== undefined) return this.#mayFlush(round.setting) ? this.#flush(round, flushed) : null;
    const rate = this.#allowedRate(round.setting, receivers);
    return rate === null ? null : this.#publishRound(round, rate);
  }

  /**
   * Publishes one of `passRounds` partitions now, in as many updates as its size takes. If the link or a receiver cannot
   * keep up, or the replica is busy, it stays in the residual until the next pass, because the sync is waiting.
   *
   * @param plannedRate In bits per entry of the partition.
   * @returns The time that the encoding took.
   */
  async stream(
    conditions: RoundConditions,
    partition: number,
    passRounds: number,
    plannedRate: number,
  ): Promise<number> {
    const { node, clock, replica, planner, allowance, betweenPartitions } = this.#components;
    const { exchange } = node;
    const { size } = this.#layout;
    const updates = Math.ceil(conditions.setting.partitions / passRounds);
    const wanted = (plannedRate * size) / passRounds / 8;
    const available = this.#available(wanted);
    if (this.isStalled(conditions.setting.partitions, passRounds) || available <= 0) return 0;
    const most = Math.min(planner.link.maxRoundBytes, (MAX_STREAMED_RATE * size) / passRounds / 8);
    const bonus = planner.isLinkBound ? Math.max(0, Math.min(this.#reservoir.bonus, most - available)) : 0;
    const rate = (8 * (available + bonus) * passRounds) / size;
    const setting = { ...conditions.setting, partitions: passRounds * updates, isStreamed: true };
    const parts = Array.from({ length: updates }, (_, index) => ({
      partition: partition * updates + index,
      // Only the last frame carries the new sample count, so that receivers know when they have the whole round.
      ownSamples: index === updates - 1 ? conditions.ownSamples : this.#publishedSamples,
    }));
    let bytes = 0;
    let sentMs: number | null = null;
    const encodedMs = this.#encodingMs;
    for (const batch of batchesOf(parts, replica.width ?? 1)) {
      if (sentMs !== null) await betweenPartitions();
      if (replica.isBusy) break;
      bytes += await this.#publish(setting, batch, rate);
      sentMs ??= clock.nowMs();
    }
    if (sentMs === null) return 0;
    this.#publishedSamples = conditions.ownSamples;
    planner.link.sent(exchange.published, bytes, sentMs);
    allowance.spend(passRounds > 1 ? this.#reservoir.settle(available, bytes, passRounds) : bytes);
    const encodingMs = this.#encodingMs - encodedMs;
    planner.streamCosts.encoded(encodingMs, rate, 1 / passRounds);
    return encodingMs;
  }

  /** Whether this peer or a receiver is too far behind for another streamed round, in a pass of this many updates. */
  isStalled(passUpdates: number, passRounds: number): boolean {
    const { catchUp } = this.#components.node.exchange;
    return catchUp.isStale || this.backlog() > maxBacklogOf(passUpdates, passRounds);
  }

  /** Returns whether the budget allows another update, and at most this many are still in flight. */
  hasRoom(inFlight: number): boolean {
    return !this.#components.node.exchange.catchUp.isStale && this.backlog() <= inFlight && this.#available(1) > 0;
  }

  /** Publishes a partition at this rate, outside of any round. Returns the size of the update. */
  async publishAt({ setting, ownSamples }: RoundConditions, partition: number, rate: number): Promise<number> {
    const { node, clock, planner, allowance } = this.#components;
    const bytes = await this.#publish(setting, [{ partition, ownSamples }], rate);
    planner.link.sent(node.exchange.published, bytes, clock.nowMs());
    allowance.spend(bytes);
    return bytes;
  }

  /** Records time that was spent on encoding, decoding or applying updates. */
  coded(ms: number): void {
    this.#components.node.metrics.counters.codecMs += ms;
  }

  #isAwaited(peer: PeerName): boolean {
    const { node, planner } = this.#components;
    return node.members.isAwaited(peer) || peer === planner.forwarder?.name;
  }

  #available(wanted: number): number {
    const { node, planner, allowance } = this.#components;
    const receivers = node.members.live().length;
    const copies = planner.forwarder === null ? receivers : planner.copies;
    return allowance.available(wanted, receivers, node.exchange.source.hasLaggingSubscriber, copies);
  }

  #mayFlush({ partitions }: ExchangeSetting): boolean {
    const wanted = (MAX_RATE * this.#layout.size) / partitions / 8;
    return this.backlog() <= 1 && this.#available(wanted) >= wanted;
  }

  /** Publishes a partition at the highest rate, however slow the link is. */
  async #flush(conditions: RoundConditions, partition: number): Promise<void> {
    const { allowance, betweenPartitions } = this.#components;
    this.#isPublishing = true;
    allowance.spend(
      await this.#publish(conditions.setting, [{ partition, ownSamples: this.#publishedSamples }], MAX_RATE),
    );
    await betweenPartitions();
    this.#isPublishing = false;
  }

  /** Returns the bits per parameter of the next round, or null if no round should start now. */
  #allowedRate({ rate = MIN_DENSE_RATE, partitions }: ExchangeSetting, receivers: number): number | null {
    const { size, tensors } = this.#layout;
    if (receivers === 0) return Number.POSITIVE_INFINITY;
    // One round may be in flight while the next is encoded.
    if (this.backlog() > partitions) return null;
    const wanted = (rate * size) / 8;
    const bytes = this.#available(wanted);
    const least = MIN_BYTES_PER_SLICE * (tensors.length + partitions);
    return bytes < Math.min(wanted, least) ? null : (rate * bytes) / wanted;
  }

  async #publishRound(conditions: RoundConditions, rate: number): Promise<void> {
    const { node, clock, planner, allowance, betweenPartitions } = this.#components;
    const { partitions } = conditions.setting;
    this.work.beginRound();
    this.#isPublishing = true;
    let bytes = 0;
    let sentMs: number | null = null;
    for (let partition = 0; partition < partitions; partition++) {
      const isLast = partition === partitions - 1;
      // Only the last frame carries the new sample count, so that it tells receivers when they have the whole round.
      const ownSamples = isLast ? conditions.ownSamples : this.#publishedSamples;
      bytes += await this.#publish(conditions.setting, [{ partition, ownSamples }], rate);
      sentMs ??= clock.nowMs();
      if (isLast) planner.link.sent(node.exchange.published, bytes, sentMs);
      if (!(await betweenPartitions())) break;
    }
    this.#isPublishing = false;
    this.#publishedSamples = conditions.ownSamples;
    allowance.spend(bytes);
  }

  /** Returns the total size of the updates. */
  #publish(planned: ExchangeSetting, parts: readonly UpdatePart[], rate: number): Promise<number> {
    const { clock, replica, mutex } = this.#components;
    const setting = { ...planned, rate, density: densityAtRate(rate) };
    const ranges = parts.map(({ partition }) => partitionRange(partition, setting.partitions, this.#layout.size));
    // Record the update first, because a jump may be added to the partition while it is encoded.
    for (const range of ranges) this.work.published(range, rate);
    return mutex.run(async () => {
      const startMs = clock.nowMs();
      const updates = await replica.publish!(setting, parts);
      const tookMs = clock.nowMs() - startMs;
      this.#encodingMs += tookMs;
      this.coded(tookMs);
      for (const [index, { isClipped }] of updates.entries()) if (isClipped) this.work.addClipped(ranges[index]!);
      return updates.reduce((bytes, update) => bytes + this.#send(update), 0);
    });
  }

  /** Logs an update and sends it to the subscribers. Returns its size. */
  #send({ frame, residualShare }: PublishedUpdate): number {
    const { node, planner } = this.#components;
    node.exchange.endRound(frame);
    planner.residualShare = residualShare;
    if (frame !== null) node.metrics.counters.published(frame.bytes);
    return frame?.bytes.length ?? 0;
  }
}
