import { MAX_SNAPSHOT_ORIGINS } from '../../protocols/snapshot/constants.ts';
import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { encodeFrame, type Frame } from '../../protocols/updates/frame.ts';
import type { UpdateFeed } from '../../protocols/updates/update-feed.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Identity } from '../../src/sum/identity.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { invalidMessage, type MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { ArrivedFrame } from '../accumulator/update-frames.ts';
import type { FrameTimes } from '../progress/delay-meter.ts';

export interface InboxComponents {
  readonly clock: Clock;
  readonly log: UpdateLog;
  readonly identity: Identity;
  readonly reader: UpdateReader;
}

export interface InboxInit {
  /** Called for each accepted frame, with its decoded header and its size. */
  readonly onArrival: (origin: OriginKey, frame: Frame, bytes: number) => void;
}

/** A frame that is waiting for the accumulator. */
interface QueuedFrame {
  readonly entry: LogEntry;
  readonly times: FrameTimes;
  /** The feed to acknowledge the frame on, or null if it did not come from a feed. */
  readonly feed: UpdateFeed | null;
  /** Whether the frame changes only this peer's model. The inbox's version vectors do not count such frames. */
  readonly isPrivate?: true;
}

/**
 * Validates received frames and queues them in order for the next round, so that the accumulator never sees a bad frame. A
 * frame is acknowledged only when the accumulator takes it. A slow accumulator thus applies backpressure to its own feeds and
 * nothing else.
 */
export class Inbox {
  /** The version vector of all received and published updates. */
  readonly arrived = new VersionVector();
  /** The version vector of the updates that the accumulator has taken. */
  readonly taken = new VersionVector();
  readonly arrivals = new Notifier();
  /** The total size of all accepted frames, including this peer's own. */
  acceptedBytes = 0;
  /** The number of frames that were accepted from feeds, and how many of them came through another peer than their author. */
  readonly deliveries = { received: 0, relayed: 0 };
  readonly #components: InboxComponents;
  readonly #init: InboxInit;
  #origins = 0;
  readonly #incarnations = new Map<PeerName, number>();
  #queue: QueuedFrame[] = [];
  /** Feeds that may have unsent acknowledgments. */
  readonly #feeds = new Set<UpdateFeed>();

  constructor(components: InboxComponents, init: InboxInit) {
    this.#components = components;
    this.#init = init;
  }

  /** The number of queued frames. */
  get waiting(): number {
    return this.#queue.length;
  }

  /**
   * Accepts a frame from a feed and returns whether it is new. Throws MESSAGE_INVALID and changes nothing if the frame
   * is malformed or out of order. If its publisher has used too many origins, the frame is dropped without an error,
   * because the relaying peer is not at fault.
   */
  accept(origin: OriginKey, message: Uint8Array, feed: UpdateFeed): boolean {
    const { frame, entry } = this.#components.reader.read(origin, message, this.#components.clock.nowMs());
    const order = this.arrived.classify(origin, frame.from, frame.to);
    if (order === 'covered' || this.#isBeyondIncarnations(origin)) {
      feed.consumed(origin, message.length);
      return false;
    }
    if (order !== 'next') throw outOfOrder(`is out of order (${order})`);
    if (origin === this.#components.identity.origin) throw outOfOrder('is beyond what this peer itself has published');
    if (this.arrived.get(origin) === 0) this.#countOrigin(peerOf(origin));
    this.#keep(entry);
    this.deliveries.received++;
    if (feed.source !== peerOf(origin)) this.deliveries.relayed++;
    this.#queue.push({ entry, times: frame, feed });
    this.#init.onArrival(origin, frame, entry.bytes.length);
    this.arrivals.notify();
    return true;
  }

  /**
   * Queues the next update of an origin from a frame that a coordinator built locally. The frame is not logged, so it
   * is never relayed. The caller must notify `arrivals`.
   */
  acceptUnlogged(origin: OriginKey, frame: Frame): void {
    const entry = entryOf(origin, frame);
    if (frame.from === 0) this.#countOrigin(peerOf(origin));
    this.arrived.advance(origin, entry.to);
    this.#components.log.restart(origin, entry.to);
    this.acceptedBytes += entry.bytes.length;
    this.#queue.push({ entry, times: frame, feed: null });
    this.#init.onArrival(origin, frame, entry.bytes.length);
  }

  /** Queues a frame that changes only this peer's model. Each origin's frames must be numbered consecutively from 1. */
  acceptPrivate(origin: OriginKey, frame: Frame): void {
    this.#queue.push({ entry: entryOf(origin, frame), times: frame, feed: null, isPrivate: true });
    this.arrivals.notify();
  }

  /** Logs a frame that this peer's accumulator has published and already applied. */
  acceptOwn(origin: OriginKey, sequence: number, bytes: Uint8Array): void {
    this.#keep({ origin, from: sequence - 1, to: sequence, bytes });
    this.taken.advance(origin, sequence);
  }

  /** Removes this peer's own frames from the log, so that no other peer can get them. */
  forgetOwn(origin: OriginKey): void {
    this.#components.log.evict(origin);
  }

  /**
   * Resets the inbox and the log to the accumulator's new version vector, after a restore or an adoption. Queued frames are
   * dropped, since `vector` accounts for them. No feed may be open.
   */
  rebase(vector: readonly (readonly [OriginKey, number])[]): void {
    const after = new VersionVector(vector);
    for (const [origin, sequence] of this.arrived.entries()) {
      if (after.get(origin) < sequence) this.#components.log.forget(origin, after.get(origin));
    }
    for (const [origin, sequence] of vector) this.#components.log.restart(origin, sequence);
    this.arrived.replace(vector);
    this.taken.replace(vector);
    this.#queue = [];
    this.#feeds.clear();
    // The limits on origins do not apply here, because these origins are already in the shared sum.
    this.#origins = vector.length;
    this.#incarnations.clear();
    for (const [origin] of vector) {
      const peer = peerOf(origin);
      this.#incarnations.set(peer, (this.#incarnations.get(peer) ?? 0) + 1);
    }
  }

  /** Removes and returns the queued frames in order. Calls `onTaken` with the timestamps of each. */
  take(onTaken: (times: FrameTimes) => void): readonly ArrivedFrame[] {
    const taken = this.#queue;
    this.#queue = [];
    for (const { entry, times, feed, isPrivate } of taken) {
      if (!isPrivate) this.taken.advance(entry.origin, entry.to);
      if (feed !== null) this.#feeds.add(feed);
      feed?.consumed(entry.origin, entry.bytes.length);
      onTaken(times);
    }
    return taken.map(({ entry }) => entry);
  }

  /** Sends all pending acknowledgments immediately. */
  acknowledge(): void {
    for (const feed of this.#feeds) feed.acknowledge();
    this.#feeds.clear();
  }

  #isBeyondIncarnations(origin: OriginKey): boolean {
    return this.arrived.get(origin) === 0 && (this.#incarnations.get(peerOf(origin)) ?? 0) >= MAX_INCARNATIONS;
  }

  #countOrigin(peer: PeerName): void {
    // A snapshot cannot list more origins. The limit allows 4,096 peers that each restart 15 times.
    if (this.#origins >= MAX_SNAPSHOT_ORIGINS)
      throw outOfOrder('starts a new origin, but the run already has the maximum number of origins');
    this.#incarnations.set(peer, (this.#incarnations.get(peer) ?? 0) + 1);
    this.#origins++;
  }

  #keep(entry: LogEntry): void {
    this.arrived.advance(entry.origin, entry.to);
    this.acceptedBytes += entry.bytes.length;
    this.#components.log.append(entry);
  }
}

function entryOf(origin: OriginKey, frame: Frame): LogEntry {
  return { origin, from: frame.from, to: frame.to, bytes: encodeFrame(frame) };
}

function outOfOrder(problem: string): MurmurError {
  return invalidMessage('frame', 'sequence', problem);
}
