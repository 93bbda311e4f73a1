import { setMaxListeners } from 'node:events';
import { allGather, gatheredLength } from '../../protocols/reduce/all-gather.ts';
import type { AllReduceInput, AllReduceResult } from '../../protocols/reduce/all-reduce.ts';
import { type AllReduceAlgorithm, allReduceAlgorithms } from '../../protocols/reduce/all-reduce.ts';
import type { Contribution } from '../../protocols/reduce/messages.ts';
import { ReduceChannels } from '../../protocols/reduce/reduce-channels.ts';
import { maxFrameBytes } from '../../protocols/updates/constants.ts';
import { FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import { extentOf } from '../../src/codecs/gaps.ts';
import { invalidUpdate } from '../../src/codecs/update-codec.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { subtractFrom } from '../../src/kernels/elementwise.ts';
import type { MethodStates } from '../../src/methods/method-states.ts';
import type { Delta, Range } from '../../src/sum/delta.ts';
import { partitionRange } from '../../src/sum/delta.ts';
import { fixedPointUnit, isWithin } from '../../src/sum/fixed-point.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { DeliveryComponents } from '../exchange/delivery.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Member } from '../membership/member.ts';
import type { CreateCoordinator, OuterStep } from './coordinator.ts';
import { framesOfSum } from './local-frames.ts';

/** The timeout for all peers to join the collective, and for the last reduction to finish. */
const TIMEOUT_MS = 30_000;

/** Begins the keys of an outer optimizer in `MethodStates`. */
export const OUTER_OPTIMIZER = 'outer optimizer';

/** `gather` sends each peer's frame to all others, which keeps a compressed update small. */
type Reduction = AllReduceAlgorithm | 'gather';

/** Returns a coordinator that sums the updates of all peers after each round, with the algorithm `sum`. */
export function reducingBy(
  sum: Reduction,
  createOuterStep?: (config: SwarmConfig, states: MethodStates) => OuterStep,
): CreateCoordinator {
  return ({ config, createFeeds, admits, onInvalid, states, ...components }) => {
    const { layout, peers, exchange } = config;
    // This reader decodes each frame once, so caching would not help.
    const reader = new FrameReader(layout, fixedPointUnit(exchange.latticeBits));
    const outerStep = createOuterStep?.(config, states) ?? null;
    const feeds = new Collective(
      { ...components, reader, direct: createFeeds() },
      { sum, planned: peers, layout, outerStep, admits, onInvalid },
    );
    return {
      feeds,
      start: () => feeds.start(),
      roundEnded: (update) => feeds.published(update!.origin, update!.bytes),
      get isBlocking() {
        return feeds.isReducing;
      },
      get isLockstep() {
        return feeds.isActive;
      },
      get ownOuterStep() {
        return feeds.isActive ? null : outerStep;
      },
      // The peers' checkpoints may hold different states, with which they would get different results from one sum.
      begin: async () => (states.hasPending(OUTER_OPTIMIZER) ? feeds.dissolve() : undefined),
      pause: () => feeds.dissolve(),
      throwIfFailed: () => feeds.throwIfFailed(),
    };
  };
}

export interface CollectiveComponents
  extends Pick<DeliveryComponents, 'network' | 'clock' | 'members' | 'inbox' | 'identity' | 'source'> {
  readonly reader: UpdateReader;
  /** The feeds that deliver the remaining updates after the collective is dissolved. */
  readonly direct: Feeds;
}

export interface CollectiveInit extends Pick<DeliveryComponents, 'admits' | 'onInvalid'> {
  readonly sum: Reduction;
  /** The planned number of peers. */
  readonly planned: number;
  readonly layout: TensorLayout;
  /** Applied to each sum. If null, the sum is used unchanged. */
  readonly outerStep: OuterStep | null;
}

/**
 * Conventional synchronous training: after each round, all peers sum their updates and apply the result. The collective
 * is dissolved permanently as soon as any peer leaves or finishes. Direct feeds then deliver the remaining updates, so
 * that all peers finish with the same weights. An outer optimizer goes on as `ownOuterStep`.
 */
export class Collective implements Feeds {
  readonly #components: CollectiveComponents;
  readonly #init: CollectiveInit;
  readonly #channels: ReduceChannels;
  readonly #end = new AbortController();
  readonly #releaseDirect: () => void;
  #peers: readonly PeerName[] | null = null;
  #turn = 0;
  /** The error of the outer step. */
  #failure: MurmurError | null = null;
  #adding: Promise<void> = Promise.resolve();
  /** Whether a reduction is in progress. The next round must wait for it. */
  isReducing = false;

  constructor(components: CollectiveComponents, init: CollectiveInit) {
    this.#components = components;
    this.#init = init;
    const size = init.sum === 'gather' ? gatheredLength(maxFrameBytes(init.layout)) : init.layout.size;
    this.#channels = new ReduceChannels(components.network, { ...init, size, peers: init.planned });
    this.#releaseDirect = components.direct.hold();
    // A parameter server adds one listener per peer, and Node.js warns about more than ten by default.
    setMaxListeners(0, this.#end.signal);
  }

  start(): void {
    this.#channels.start();
    void this.#watch();
  }

  follow(owner: PeerName): void {
    this.#components.direct.follow(owner);
  }

  onMissing(origin: OriginKey, sequence: number): void {
    this.#components.direct.onMissing(origin, sequence);
  }

  isCaughtUp(owner: PeerName): boolean {
    if (this.#end.signal.aborted) return this.#components.direct.isCaughtUp(owner);
    return this.#components.network.connected.has(owner);
  }

  get count(): number {
    return this.#components.direct.count + (this.#peers === null ? 0 : 1);
  }

  uses(source: PeerName): boolean {
    return this.#components.direct.uses(source) || (this.#peers?.includes(source) ?? false);
  }

  hold(): () => void {
    return this.#components.direct.hold();
  }

  /** Whether the collective is still active, so that all peers have the same weights after each round. */
  get isActive(): boolean {
    return !this.#end.signal.aborted;
  }

  /** Starts a reduction with the update that this peer has just published. */
  published(origin: OriginKey, bytes: Uint8Array): void {
    if (!this.isActive) return;
    this.isReducing = true;
    this.#adding = this.#add(origin, bytes);
  }

  throwIfFailed(): void {
    if (this.#failure !== null) throw this.#failure;
  }

  /**
   * Waits for the current reduction and dissolves the collective. If that reduction fails, the direct feeds deliver
   * this peer's last update.
   */
  async dissolve(): Promise<void> {
    using timeout = new Timeout(this.#components.clock, TIMEOUT_MS);
    await Promise.race([this.#adding, timeout.wait()]);
    this.#release();
  }

  async stop(): Promise<void> {
    this.#release();
    await Promise.all([this.#adding, this.#components.direct.stop()]);
  }

  async #add(origin: OriginKey, bytes: Uint8Array): Promise<void> {
    const { clock, inbox, reader } = this.#components;
    const { signal } = this.#end;
    this.#peers ??= await this.#gather();
    const { delta, frame } = reader.read(origin, bytes, clock.nowMs());
    try {
      const share: Contribution = { origin, samples: frame.samples };
      const { sum, layout, outerStep } = this.#init;
      const range = partitionRange(frame.partition, frame.partitions, layout.size);
      const own = sum === 'gather' ? addInRange(new Int32Array(range.high - range.low), delta, range) : delta.values;
      const input = { channels: this.#channels, peers: this.#peers, turn: this.#turn++, own, share, signal };
      const { total, shares } =
        sum === 'gather' ? await this.#sumFrames(input, bytes, range) : await allReduceAlgorithms[sum](input);
      outerStep?.(total, range);
      // This peer has already applied its own update.
      subtractFrom(total, own);
      validateSum(total, shares, this.#peers);
      // The logged updates no longer add up to the shared weights, so a peer that lacks this round needs a snapshot.
      if (outerStep !== null) inbox.forgetOwn(origin);
      for (const [origin, sumFrame] of framesOfSum(shares.slice(1), total, frame, inbox.arrived)) {
        inbox.acceptUnlogged(origin, sumFrame);
      }
    } catch (error) {
      if (!isFailure(error)) throw error;
      if (error.code === 'CONFIG_INVALID') this.#failure = error;
      this.#release();
    }
    this.isReducing = false;
    inbox.arrivals.notify();
  }

  /** Gathers the frames of all peers, and sums their updates. Throws MESSAGE_INVALID and STREAM_CLOSED. */
  async #sumFrames(input: AllReduceInput, frame: Uint8Array, range: Range): Promise<AllReduceResult> {
    const { clock, reader } = this.#components;
    const total = input.own.slice();
    const others = await allGather(input, frame);
    for (const { share, bytes } of others)
      addInRange(total, reader.read(share.origin, bytes, clock.nowMs()).delta, range);
    return { total, shares: [input.share, ...others.map(({ share }) => share)] };
  }

  /**
   * Waits for all planned peers, since some start slightly earlier than others, and returns their sorted names.
   * Dissolves the collective on a timeout, or if the others have already completed a reduction without this peer.
   */
  async #gather(): Promise<PeerName[]> {
    const { network, clock, members, inbox, identity } = this.#components;
    using timeout = new Timeout(clock, TIMEOUT_MS);
    const isWhole = () => members.live().length + 1 >= this.#init.planned;
    while (!isWhole() && !timeout.hasElapsed && !this.#end.signal.aborted) {
      await firstNotified([members.changes, timeout], this.#end.signal);
    }
    const published = inbox.taken.get(identity.origin);
    const hasBegun = members.live().some(({ status }) => (status?.published ?? 0) > published);
    if (!isWhole() || hasBegun) this.#release();
    return [network.self, ...members.live().map(({ name }) => name)].sort();
  }

  /**
   * Dissolves the collective once any peer dies, subscribes to a direct feed, or stops before the current reduction.
   */
  async #watch(): Promise<void> {
    const { members, inbox, source, identity } = this.#components;
    const { signal } = this.#end;
    const isOver = ({ name, live, status }: Member) => {
      if (!live || source.serves(name)) return true;
      const hasStopped = status?.state === 'finishing' || status?.state === 'left';
      return hasStopped && status.published < inbox.taken.get(identity.origin);
    };
    while (!signal.aborted && ![...members.all()].some(isOver)) {
      await firstNotified([members.changes, source.progress], signal);
    }
    this.#release();
  }

  #release(): void {
    if (this.#end.signal.aborted) return;
    this.#end.abort();
    this.#channels.stop();
    this.#releaseDirect();
  }
}

/**
 * Validates a sum, which any peer that forwarded it may have altered. The sum has the same bounds as a single update.
 * Throws MESSAGE_INVALID.
 */
function validateSum(sum: Int32Array, shares: readonly Contribution[], peers: readonly PeerName[]): void {
  const invalid = (field: string, problem: string) =>
    new MurmurError({ code: 'MESSAGE_INVALID', message: 'sum', field, problem });
  const names = new Set(shares.map(({ origin }) => peerOf(origin)));
  if (shares.length !== peers.length || !peers.every((name) => names.has(name))) {
    throw invalid('shares', 'must contain exactly one entry per peer');
  }
  if (!isWithin(sum)) throw invalid('values', 'are out of bounds');
}

/** Adds a delta to the sum of a range, and returns that. Throws MESSAGE_INVALID if the delta is not within the range. */
export function addInRange(sum: Int32Array, delta: Delta, range: Range): Int32Array {
  const { positions, offset, values } = delta;
  const { low, high } = extentOf(delta);
  if (values.length > 0 && (low < range.low || high > range.high))
    throw invalidUpdate('payload', 'is for another partition than this round');
  for (let i = 0; i < values.length; i++) sum[offset - range.low + (positions?.[i] ?? i)]! += values[i]!;
  return sum;
}
