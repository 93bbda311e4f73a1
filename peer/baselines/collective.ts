import { setMaxListeners } from 'node:events';
import type { Network } from '../../protocols/network.ts';
import type { Share } from '../../protocols/reduce/messages.ts';
import { PartChannels } from '../../protocols/reduce/part-channels.ts';
import { type SumName, sums } from '../../protocols/reduce/sums.ts';
import { FrameReader, type UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { UpdateSource } from '../../protocols/updates/update-source.ts';
import { subtractFrom } from '../../src/sum/delta.ts';
import { fixedPointUnit, isWithin } from '../../src/sum/fixed-point.ts';
import type { Identity } from '../../src/sum/identity.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { Clock } from '../../src/support/clock.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { CreateCoordinator } from '../exchange/coordinator.ts';
import type { Feeds } from '../feeds/feeds.ts';
import type { Inbox } from '../feeds/inbox.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';

/** Before sums that lack a peer are given up, and a last one that does not come to its end. */
const PATIENCE_MS = 30_000;

/** Transforms the sum of a round's updates in place, in fixed point and identically on every peer. */
export type OuterStep = (sum: Int32Array) => void;

/** A coordinator that reduces the updates of all peers after each round. */
export function reducingBy(sum: SumName, createOuterStep?: (size: number) => OuterStep): CreateCoordinator {
  return ({ config, feeds: direct, admits, onInvalid, ...components }) => {
    const { layout, peers, exchange } = config;
    // It reads only this peer's own frames, so a caching reader would not help.
    const reader = new FrameReader(layout, fixedPointUnit(exchange.latticeBits));
    const outerStep = createOuterStep?.(layout.size) ?? null;
    const feeds = new Collective(
      { ...components, reader, direct: direct! },
      { sum, planned: peers, size: layout.size, outerStep, admits, onInvalid },
    );
    return {
      feeds,
      roundEnded: (update) => feeds.published(update!.origin, update!.bytes),
      get isBlocking() {
        return feeds.isAdding;
      },
      get isLockstep() {
        return feeds.isOfAll;
      },
      pause: () => feeds.dissolve(),
    };
  };
}

export interface CollectiveComponents {
  readonly network: Network;
  readonly clock: Clock;
  readonly members: Members;
  readonly inbox: Inbox;
  readonly identity: Identity;
  readonly source: UpdateSource;
  readonly reader: UpdateReader;
  /** Bring what is missing once there are no more sums. */
  readonly direct: Feeds;
}

export interface CollectiveInit {
  readonly sum: SumName;
  /** Peers of the run. */
  readonly planned: number;
  /** Parameters. */
  readonly size: number;
  /** What all make of a sum, to the bit; null takes it as it is. */
  readonly outerStep: OuterStep | null;
  readonly admits: (peer: PeerName) => Promise<boolean>;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
}

/**
 * Synchronous training as others have it: after each round all peers add up their updates, and go on with the sum. As soon as one of them
 * goes or is done that is over for good, and direct feeds bring the rest, so that all end with the same.
 */
export class Collective implements Feeds {
  readonly #components: CollectiveComponents;
  readonly #init: CollectiveInit;
  readonly #channels: PartChannels;
  readonly #end = new AbortController();
  readonly #releaseDirect: () => void;
  #peers: readonly PeerName[] | null = null;
  #turn = 0;
  #adding: Promise<void> = Promise.resolve();
  /** Whether a sum is under way that the next round needs. */
  isAdding = false;

  /** Registers its protocol: create it before the network starts. */
  constructor(components: CollectiveComponents, init: CollectiveInit) {
    this.#components = components;
    this.#init = init;
    this.#channels = new PartChannels(components.network, { ...init, peers: init.planned });
    this.#releaseDirect = components.direct.hold();
    // A server listens to it for each peer; Node warns from eleven on.
    setMaxListeners(0, this.#end.signal);
    void this.#watch();
  }

  follow(owner: PeerName): void {
    this.#components.direct.follow(owner);
  }

  told(origin: OriginKey, sequence: number): void {
    this.#components.direct.told(origin, sequence);
  }

  reaches(owner: PeerName): boolean {
    if (this.#end.signal.aborted) return this.#components.direct.reaches(owner);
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

  /** Whether all peers hold the same after each round. */
  get isOfAll(): boolean {
    return !this.#end.signal.aborted;
  }

  /** What this peer has just published goes into the next sum. */
  published(origin: OriginKey, bytes: Uint8Array): void {
    if (this.#end.signal.aborted) return;
    this.isAdding = true;
    this.#adding = this.#add(origin, bytes);
  }

  /** No more rounds. What was published last goes into a sum where all others have theirs for it, and else to each as it is. */
  async dissolve(): Promise<void> {
    const patience = new Timeout(this.#components.clock, PATIENCE_MS);
    await Promise.race([this.#adding, patience.wait()]);
    patience.cancel();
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
      const share: Share = { origin, samples: frame.samples };
      const addends = {
        channels: this.#channels,
        peers: this.#peers,
        turn: this.#turn++,
        own: delta.values,
        share,
        signal,
      };
      const { total, shares } = await sums[this.#init.sum](addends);
      this.#init.outerStep?.(total);
      // The own part is there already.
      subtractFrom(total, delta.values);
      requireSound(total, shares, this.#peers);
      inbox.acceptSum(shares.slice(1), total, frame);
    } catch (error) {
      if (!isFailure(error)) throw error;
      this.#release();
    }
    this.isAdding = false;
    inbox.arrivals.notify();
  }

  /**
   * All peers of the run, in one order for all of them, once they are there: the first ones begin a little before the last. Who comes when
   * the others have added up already ends the sums.
   */
  async #gather(): Promise<PeerName[]> {
    const { network, clock, members, inbox, identity } = this.#components;
    const patience = new Timeout(clock, PATIENCE_MS);
    const isWhole = () => members.live().length + 1 >= this.#init.planned;
    while (!isWhole() && !patience.isOver && !this.#end.signal.aborted) {
      await firstNotified([members.changes, patience], this.#end.signal);
    }
    patience.cancel();
    const published = inbox.taken.get(identity.origin);
    const hasBegun = members.live().some(({ status }) => (status?.published ?? 0) > published);
    if (!isWhole() || hasBegun) this.#release();
    return [network.self, ...members.live().map(({ name }) => name)].sort();
  }

  /** Ends the sums once one of the peers has gone, takes updates as they are, or will have no part in the sum that is under way. */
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

/** Whoever passes a sum on may have changed it. What one update may not be, all together are not, either. Throws MESSAGE_INVALID. */
function requireSound(sum: Int32Array, shares: readonly Share[], peers: readonly PeerName[]): void {
  const invalid = (field: string, problem: string) =>
    new MurmurError({ code: 'MESSAGE_INVALID', message: 'sum', field, problem });
  const names = new Set(shares.map(({ origin }) => peerOf(origin)));
  if (shares.length !== peers.length || !peers.every((name) => names.has(name))) {
    throw invalid('shares', 'are not one of each peer');
  }
  if (!isWithin(sum)) throw invalid('values', 'are out of bounds');
}
