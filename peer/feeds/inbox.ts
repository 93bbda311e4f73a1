import type { Share } from '../../protocols/reduce/messages.ts';
import { MAX_SNAPSHOT_ORIGINS } from '../../protocols/snapshot/constants.ts';
import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { encodeFrame, type Frame } from '../../protocols/updates/frame.ts';
import type { UpdateFeed } from '../../protocols/updates/update-feed.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import { denseInt32Code } from '../../src/codecs/dense-int32.ts';
import { fixedPointValuesCode, writeValues } from '../../src/codecs/fixed-point-values.ts';
import type { Identity } from '../../src/sum/identity.ts';
import { type OriginKey, type PeerName, peerOf } from '../../src/sum/origin.ts';
import type { LogEntry, UpdateLog } from '../../src/sum/update-log.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { bytesOfEntries } from '../../src/support/bytes.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import type { FrameTimes } from '../progress/delay-meter.ts';
import type { ArrivedFrame } from '../replica/replica-host.ts';

export interface InboxComponents {
  readonly clock: Clock;
  readonly log: UpdateLog;
  readonly identity: Identity;
  readonly reader: UpdateReader;
}

export interface InboxInit {
  /** A frame was accepted; `frame` is its decoded head. */
  readonly onArrival: (origin: OriginKey, frame: Frame) => void;
}

/** A frame on its way to the replica, with what the network side wants to remember of it. */
interface QueuedFrame {
  readonly entry: LogEntry;
  readonly times: FrameTimes;
  /** Null where none waits for word of it. */
  readonly feed: UpdateFeed | null;
  /** Whether it is this peer's alone, and in no vector but its replica's. */
  readonly isPrivate?: true;
}

/**
 * What has arrived: frames validated whole and put in order here, so that the replica meets no bad one. Holds those
 * that wait for the next round; a feed learns that its updates were taken when the replica takes them, so that a
 * replica that falls behind slows its feeds and nothing else.
 */
export class Inbox {
  /** Everything that arrived, own publications included. */
  readonly arrived = new VersionVector();
  /** What of it the replica has taken. */
  readonly taken = new VersionVector();
  readonly arrivals = new Notifier();
  /** Of all frames that were accepted, own ones included. */
  acceptedBytes = 0;
  readonly #clock: Clock;
  readonly #log: UpdateLog;
  readonly #identity: Identity;
  readonly #reader: UpdateReader;
  readonly #init: InboxInit;
  #origins = 0;
  readonly #incarnations = new Map<PeerName, number>();
  #queue: QueuedFrame[] = [];
  /** Feeds that may have something to tell their sources. */
  readonly #feeds = new Set<UpdateFeed>();

  constructor(components: InboxComponents, init: InboxInit) {
    this.#clock = components.clock;
    this.#log = components.log;
    this.#identity = components.identity;
    this.#reader = components.reader;
    this.#init = init;
  }

  get waiting(): number {
    return this.#queue.length;
  }

  /**
   * One frame from a feed; tells whether it is news. Throws MESSAGE_INVALID and changes nothing where it is malformed or out
   * of order. Those of one origin too many of a peer are dropped: whoever brings them has done nothing wrong.
   */
  accept(origin: OriginKey, message: Uint8Array, feed: UpdateFeed): boolean {
    const { frame, entry } = this.#reader.read(origin, message, this.#clock.nowMs());
    const standing = this.arrived.standing(origin, frame.from, frame.to);
    if (standing === 'covered' || this.#isBeyondIncarnations(origin)) {
      feed.taken(message.length);
      return false;
    }
    if (standing !== 'next') throw outOfOrder(standing);
    if (origin === this.#identity.origin) throw outOfOrder('beyond what this peer itself has published');
    if (this.arrived.get(origin) === 0) this.#countOrigin(peerOf(origin));
    this.#keep(entry);
    this.#queue.push({ entry, times: frame, feed });
    this.#init.onArrival(origin, frame);
    this.arrivals.notify();
    return true;
  }

  /**
   * The next update of each of these peers, as their sum: nobody knows what is whose. So it stands behind the first, the others have
   * added nothing, and the log has none of it for anybody else.
   */
  acceptSum(shares: readonly Share[], sum: Int32Array, { publishedAtMs, residualMs }: FrameTimes): void {
    const size = sum.length;
    for (const [place, { origin, samples }] of shares.entries()) {
      const from = this.arrived.get(origin);
      const mark = { from, to: from + 1, samples, publishedAtMs, residualMs };
      const nothing = writeValues(new Uint32Array(0), new Int32Array(0), { low: 0, high: size });
      const frame = place === 0 ? denseFrame(sum, mark) : wholeFrame(fixedPointValuesCode.id, nothing, mark);
      const entry = { origin, from, to: from + 1, bytes: encodeFrame(frame) };
      if (from === 0) this.#countOrigin(peerOf(origin));
      this.arrived.advance(origin, entry.to);
      this.#log.restart(origin, entry.to);
      this.acceptedBytes += entry.bytes.length;
      this.#queue.push({ entry, times: frame, feed: null });
      this.#init.onArrival(origin, frame);
    }
  }

  /** A change to the model that this peer alone has. Numbers of one origin follow each other from 1 on. */
  acceptPrivate(origin: OriginKey, sequence: number, change: Int32Array): void {
    const times = { publishedAtMs: this.#clock.nowMs(), residualMs: 0 };
    const frame = denseFrame(change, { from: sequence - 1, to: sequence, samples: 0, ...times });
    const entry = { origin, from: sequence - 1, to: sequence, bytes: encodeFrame(frame) };
    this.#queue.push({ entry, times, feed: null, isPrivate: true });
    this.arrivals.notify();
  }

  /** A frame that this peer's own replica has published and applied. */
  acceptOwn(origin: OriginKey, sequence: number, bytes: Uint8Array): void {
    this.#keep({ origin, from: sequence - 1, to: sequence, bytes });
    this.taken.advance(origin, sequence);
  }

  /**
   * Stands somewhere else, for the replica does: what waits is dropped, being in the log or covered, and the log goes on
   * from there. Call while no feed is open.
   */
  rebase(vector: readonly (readonly [OriginKey, number])[]): void {
    const after = new VersionVector(vector);
    for (const [origin, sequence] of this.arrived.entries()) {
      if (after.get(origin) < sequence) this.#log.forget(origin, after.get(origin));
    }
    for (const [origin, sequence] of vector) this.#log.restart(origin, sequence);
    this.arrived.replace(vector);
    this.taken.replace(vector);
    this.#queue = [];
    this.#feeds.clear();
    // However many they are: they are in the sum.
    this.#origins = vector.length;
    this.#incarnations.clear();
    for (const [origin] of vector) {
      const peer = peerOf(origin);
      this.#incarnations.set(peer, (this.#incarnations.get(peer) ?? 0) + 1);
    }
  }

  /** Hands over what waits, in order. `onTaken` sees the times of each frame. */
  take(onTaken: (times: FrameTimes) => void): readonly ArrivedFrame[] {
    const taken = this.#queue;
    this.#queue = [];
    for (const { entry, times, feed, isPrivate } of taken) {
      if (!isPrivate) this.taken.advance(entry.origin, entry.to);
      if (feed !== null) this.#feeds.add(feed);
      feed?.taken(entry.bytes.length);
      onTaken(times);
    }
    return taken.map(({ entry }) => entry);
  }

  /** Tells every source what was taken so far: for whoever waits for it. */
  tell(): void {
    for (const feed of this.#feeds) feed.tell();
    this.#feeds.clear();
  }

  #isBeyondIncarnations(origin: OriginKey): boolean {
    return this.arrived.get(origin) === 0 && (this.#incarnations.get(peerOf(origin)) ?? 0) >= MAX_INCARNATIONS;
  }

  #countOrigin(peer: PeerName): void {
    // More would fit no snapshot of the replica. No real run has as many: 4,096 peers, each restarted 15 times.
    if (this.#origins >= MAX_SNAPSHOT_ORIGINS) throw outOfOrder('one origin too many');
    this.#incarnations.set(peer, (this.#incarnations.get(peer) ?? 0) + 1);
    this.#origins++;
  }

  #keep(entry: LogEntry): void {
    this.arrived.advance(entry.origin, entry.to);
    this.acceptedBytes += entry.bytes.length;
    this.#log.append(entry);
  }
}

type FrameMark = Pick<Frame, 'from' | 'to' | 'samples' | 'publishedAtMs' | 'residualMs'>;

function denseFrame(change: Int32Array, mark: FrameMark): Frame {
  return wholeFrame(denseInt32Code.id, bytesOfEntries(change), mark);
}

/** Of the whole model, and not to be traced. */
function wholeFrame(code: number, payload: Uint8Array, mark: FrameMark): Frame {
  return { ...mark, partition: 0, partitions: 1, magnitudes: [], code, payload, fingerprint: null, signature: null };
}

function outOfOrder(problem: string): MurmurError {
  return new MurmurError({ code: 'MESSAGE_INVALID', message: 'frame', field: 'sequence', problem });
}
