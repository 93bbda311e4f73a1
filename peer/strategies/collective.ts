import { setMaxListeners } from 'node:events';
import { gatheredLength } from '../../protocols/reduce/all-gather.ts';
import { MAX_INTRODUCTION_BYTES, startGroup } from '../../protocols/reduce/group-start.ts';
import type { Contribution } from '../../protocols/reduce/messages.ts';
import { ReduceChannels } from '../../protocols/reduce/reduce-channels.ts';
import { maxFrameBytes } from '../../protocols/updates/constants.ts';
import { FrameReader } from '../../protocols/updates/update-reader.ts';
import { isGossip, MAX_PEERS, type SwarmConfig } from '../../src/config/swarm-config.ts';
import { subtractFrom } from '../../src/kernels/elementwise.ts';
import type { MethodStates } from '../../src/methods/method-states.ts';
import { partitionRange, type Range } from '../../src/sum/delta.ts';
import { fixedPointUnit } from '../../src/sum/fixed-point.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure, type MurmurError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { abortWhen, firstNotified, Timeout } from '../../src/support/notifier.ts';
import { type EncodedUpdate, frameOf } from '../accumulator/update-frames.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Coordinator, CoordinatorComponents, CreateCoordinator, OuterOptimizer } from './coordinator.ts';
import { emptyUpdate, framesOfSum } from './local-frames.ts';
import { ownOuterStep } from './own-outer-step.ts';
import { RollCall } from './roll-call.ts';
import { addInRange, type Reduction, requireBounded, requireOneShareEach, sumRound } from './round-sum.ts';

/** How long a peer that leaves a group waits for the last reduction, both its own and those of the others. */
const TIMEOUT_MS = 30_000;
/** The largest state of an outer optimizer that a peer accepts: eight float64 per parameter, and room for the keys. */
const MAX_STATE_BYTES = { perParameter: 64, fixed: 2 ** 20 };

/** Returns a coordinator that sums the updates of all peers after each round, with the algorithm `sum`. */
export function reducingBy(
  sum: Reduction,
  createOuterOptimizer?: (config: SwarmConfig, states: MethodStates) => OuterOptimizer,
): CreateCoordinator {
  return (components) => {
    const { config, states } = components;
    const outer = createOuterOptimizer?.(config, states) ?? null;
    // A group needs a connection between any two peers, and a sum has no signatures.
    if (outer === null && (isGossip(config) || config.exchange.untrusted)) return {};
    return new Collective(components, sum, outer);
  };
}

/** The peers that train in lockstep. They hold their feeds, because all updates arrive as sums. */
interface Group {
  readonly peers: readonly PeerName[];
  /** Aborts once one of them has failed, or this peer has left the group. */
  readonly end: AbortController;
  readonly releaseFeeds: () => void;
  /** The samples of the peers outside the group. */
  absentSamples: number;
  /** The number of updates that each of them has before the next round. */
  updates: number;
  /** The value of `UpdateSource.subscriptionsOpened` while this peer's log had no reader. */
  subscriptions: number;
}

/**
 * Conventional synchronous training: after each round, a group of all live peers sums its updates and applies the result.
 * If a peer fails or joins, the feeds deliver what each one lacks, and a new group forms. Peers that cannot form one train
 * on through the feeds.
 *
 * With an outer optimizer, an update must never reach the shared sum as it is. A peer publishes an empty one in its place,
 * and offers the real one to the next group if a reduction fails.
 */
class Collective implements Coordinator {
  readonly feeds: Feeds;
  isBlocking = false;
  turn = 0;
  readonly #components: CoordinatorComponents;
  readonly #sum: Reduction;
  readonly #outer: OuterOptimizer | null;
  readonly #channels: ReduceChannels;
  readonly #rollCall: RollCall;
  /** It decodes each frame once, so caching would not help. */
  readonly #reader: FrameReader;
  /** Aborts when the peer stops training. */
  #training = new AbortController();
  #group: Group | null = null;
  /** The update of the current round until it has been summed, and the number of adopted snapshots when it was made. */
  #offer: { readonly update: EncodedUpdate; readonly turn: number; readonly adoptions: number } | null = null;
  /** When the current round began, and this peer's samples at that time. */
  #began = { atMs: 0, samples: 0 };
  #roundMs = 0;
  #task: Promise<void> = Promise.resolve();
  /** The error of a user's function. */
  #failure: MurmurError | null = null;

  constructor(components: CoordinatorComponents, sum: Reduction, outer: OuterOptimizer | null) {
    const { layout, exchange } = components.config;
    const frameLength = sum === 'gather' ? gatheredLength(maxFrameBytes(layout)) : layout.size;
    const size = Math.max(frameLength, gatheredLength(MAX_INTRODUCTION_BYTES));
    this.#components = components;
    this.#sum = sum;
    this.#outer = outer;
    this.feeds = components.createFeeds();
    this.#channels = new ReduceChannels(components.network, { ...components, size, peers: MAX_PEERS });
    this.#rollCall = new RollCall({ ...components, channels: this.#channels });
    this.#reader = new FrameReader(layout, fixedPointUnit(exchange.latticeBits));
  }

  start(): void {
    this.#channels.start();
  }

  /** A merge is published from the residual, where an outer optimizer would take it for one round's update. */
  get mergesSplits(): boolean {
    return this.#outer === null;
  }

  get isLockstep(): boolean {
    return this.#group !== null;
  }

  get unsummed(): EncodedUpdate | null {
    const offer = this.#offer;
    // Other peers may have completed the reduction. Their snapshot then includes the update.
    const isOpen = offer?.turn === this.turn && offer.adoptions === this.#components.accumulator.adoptions;
    return isOpen && !this.isBlocking ? offer.update : null;
  }

  prepareRound(): void {
    const { inbox, swarm } = this.#components;
    if (this.isBlocking) return;
    if (this.unsummed === null) this.#began = { ...this.#began, samples: swarm.own };
    const group = this.#group;
    const holds = group !== null && this.#rollCall.holds(group.peers) && inbox.arrived.total() === group.updates;
    if (group === null ? this.#rollCall.isDue : !holds || this.#isLogRead(group)) this.#run(this.#regroup());
    else this.#began.atMs = this.#components.clock.nowMs();
  }

  stage(update: EncodedUpdate, members: number): EncodedUpdate {
    const { clock, accumulator: host } = this.#components;
    const isNew = update !== this.#offer?.update;
    if (isNew) this.#roundMs = clock.nowMs() - this.#began.atMs;
    this.#offer = this.#group && { update, turn: this.turn, adoptions: host.adoptions };
    if (this.#outer === null) return update;
    if (isNew) host.accumulator.accumulateUpdate(update.delta, -1);
    if (this.#group !== null) return { ...update, ...emptyUpdate(this.#rangeOf(update)) };
    const step = ownOuterStep(this.#outer, update.delta, this.#rangeOf(update), members);
    // Publishing takes it from there.
    host.accumulator.accumulateUpdate(step.delta, 1);
    return { ...update, ...step };
  }

  roundEnded(): void {
    if (this.#group === null) this.turn++;
    else this.#run(this.#reduce(this.#group, this.#offer!.update));
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  /** Waits for the current reduction, and leaves the group. */
  async pause(): Promise<void> {
    using timeout = new Timeout(this.#components.clock, TIMEOUT_MS);
    if (this.#group !== null) await Promise.race([this.#task, timeout.wait()]);
    this.#training.abort();
    this.#leave();
    this.#channels.withdraw();
    await this.#task;
    this.#offer = null;
    this.#components.swarm.agreed = null;
  }

  resume(): void {
    this.#training = new AbortController();
  }

  stop(): void {
    this.#training.abort();
    this.#channels.stop();
  }

  /** Holds up the next round until a task has ended. */
  #run(task: Promise<void>): void {
    this.isBlocking = true;
    this.#task = task.finally(() => {
      this.isBlocking = false;
      this.#components.inbox.arrivals.notify();
    });
  }

  async #regroup(): Promise<void> {
    const { clock, swarm } = this.#components;
    const { signal } = this.#training;
    this.#leave();
    while (this.#group === null && !signal.aborted) {
      const peers = await this.#rollCall.find(this.#roundMs, signal);
      if (peers === null) break;
      const group = this.#groupOf(peers);
      try {
        await this.#start(group);
        this.#group = group;
      } catch (error) {
        group.end.abort();
        group.releaseFeeds();
        if (!this.#mayRetryAfter(error)) break;
      }
    }
    if (this.#group === null) swarm.agreed = null;
    this.#began.atMs = clock.nowMs();
  }

  #groupOf(peers: readonly PeerName[]): Group {
    const { network, members, inbox } = this.#components;
    const end = linkedAbort(this.#training.signal);
    // A parameter server adds one listener per peer, and Node.js warns about more than ten by default.
    setMaxListeners(0, end.signal);
    void abortWhen(() => peers.some((name) => name !== network.self && !members.isLive(name)), members.changes, end);
    const updates = inbox.arrived.total();
    return { peers, end, releaseFeeds: this.feeds.hold(), absentSamples: 0, updates, subscriptions: 0 };
  }

  /** Agrees with a new group on the round, the samples and the outer optimizer's state. */
  async #start(group: Group): Promise<void> {
    const { config, identity, swarm, source } = this.#components;
    const { peers, end } = group;
    const { signal } = end;
    const absent = [...swarm.ofOthers()].filter(([name]) => !peers.includes(name));
    const absentSamples = absent.reduce((sum, [, samples]) => sum + samples, 0);
    const saved = this.#outer?.save() ?? { state: new Uint8Array(), calls: 0 };
    // An update that is still on offer counts once it has been summed.
    const share = { origin: identity.origin, samples: this.#offer === null ? swarm.own : this.#began.samples };
    const maxStateBytes = MAX_STATE_BYTES.fixed + MAX_STATE_BYTES.perParameter * config.layout.size;
    const input = { channels: this.#channels, peers, share, signal };
    const start = await startGroup(input, { turn: this.turn, absentSamples, ...saved }, maxStateBytes);
    requireOneShareEach(start.shares, peers);
    if (start.state !== null) this.#outer?.load(start.state);
    this.turn = start.turn;
    group.absentSamples = start.absentSamples;
    this.#count(group, start.shares);
    const hasSettled = () => !peers.some((name) => source.serves(name)) || !this.#rollCall.holds(peers);
    while (!signal.aborted && !hasSettled()) await firstNotified([source.progress, this.#channels.changes], signal);
    group.subscriptions = source.subscriptionsOpened;
  }

  async #reduce(group: Group, update: EncodedUpdate): Promise<void> {
    const { clock, inbox, identity, accumulator: host } = this.#components;
    const { origin } = identity;
    const range = this.#rangeOf(update);
    const publishedAtMs = clock.nowMs();
    const { delta, samples } = update;
    const own =
      this.#sum === 'gather' ? addInRange(new Int32Array(range.high - range.low), delta, range) : delta.values;
    const input = { channels: this.#channels, peers: group.peers, turn: this.turn, own, share: { origin, samples } };
    // Without an outer optimizer, the update has been published, so the feeds can complete the round.
    if (this.#outer === null) this.#endTurn();
    try {
      const { total, shares } = await sumRound(
        this.#sum,
        { ...input, signal: group.end.signal },
        {
          range,
          encodeOwn: () => frameOf(host.accumulator, update, { sequence: 1, publishedAtMs, isTraceable: false }),
          decode: (from, frame) => this.#reader.read(from, frame, clock.nowMs()).delta,
        },
      );
      if (inbox.arrived.total() !== group.updates + 1 || this.#isLogRead(group)) return this.#leave();
      if (this.#outer === null) subtractFrom(total, own);
      requireBounded(total);
      if (this.#outer !== null) {
        this.#outer.step(total, range);
        requireBounded(total);
        // The logged updates do not add up to the shared weights, so a peer that lacks this round needs a snapshot.
        inbox.forgetOwn(origin);
        this.#endTurn();
      }
      for (const frame of framesOfSum(shares.slice(1), total, { ...update, publishedAtMs }, inbox.arrived))
        inbox.acceptUnlogged(...frame);
      group.updates = inbox.arrived.total();
      this.#count(group, shares);
    } catch (error) {
      this.#leave();
      if (!this.#mayRetryAfter(error)) this.#components.swarm.agreed = null;
    }
  }

  #endTurn(): void {
    this.turn++;
    this.#offer = null;
  }

  /** A peer that has collected the empty updates of a round would seem to have the outer step too, so that must not be taken. */
  #isLogRead(group: Group): boolean {
    return this.#outer !== null && this.#components.source.subscriptionsOpened !== group.subscriptions;
  }

  /** Schedules and limits follow a count that is equal on all peers, and that does not depend on when messages arrive. */
  #count({ absentSamples }: Group, shares: readonly Contribution[]): void {
    this.#components.swarm.agreed = shares.reduce((sum, { samples }) => sum + samples, absentSamples);
  }

  /** Only a lost peer or channel is a reason to form another group at once. Any other error would happen again. */
  #mayRetryAfter(error: unknown): boolean {
    if (!isFailure(error)) throw error;
    if (error.code === 'STREAM_CLOSED') return true;
    if (error.code === 'CONFIG_INVALID') this.#failure = error;
    if (!this.#training.signal.aborted) this.#rollCall.giveUp();
    return false;
  }

  #leave(): void {
    const group = this.#group;
    if (group === null) return;
    this.#group = null;
    group.end.abort();
    void this.#releaseAfterOthers(group);
  }

  /** Subscribing to a peer that is still summing would make it drop the outer step. */
  async #releaseAfterOthers({ peers, releaseFeeds }: Group): Promise<void> {
    const { clock, members } = this.#components;
    const channels = this.#channels;
    const staying = peers
      .filter((name) => channels.agrees(name))
      .map((name) => [name, channels.proposalOf(name)] as const);
    const isSumming = () => staying.some(([name, old]) => members.isLive(name) && channels.proposalOf(name) === old);
    using timeout = new Timeout(clock, TIMEOUT_MS);
    while (this.#outer !== null && isSumming() && !timeout.hasElapsed)
      await firstNotified([channels.changes, members.changes, timeout]);
    releaseFeeds();
  }

  #rangeOf({ partition, partitions }: EncodedUpdate): Range {
    return partitionRange(partition, partitions, this.#components.config.layout.size);
  }
}
