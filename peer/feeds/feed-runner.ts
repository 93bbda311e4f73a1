import { MIN_PROGRESS_BYTES, type NetworkAndClock } from '../../protocols/network.ts';
import { maxFrameBytes, maxSourceMessageBytes } from '../../protocols/updates/constants.ts';
import type { Scope } from '../../protocols/updates/scope.ts';
import { UpdateFeed, type UpdateFeedInit } from '../../protocols/updates/update-feed.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { isFailure } from '../../src/support/errors.ts';
import { sleep } from '../../src/system/clock.ts';
import { PeriodicTasks } from '../../src/system/periodic-tasks.ts';
import type { Members } from '../membership/members.ts';
import type { Inbox } from './inbox.ts';

/** The minimum flow control window of a feed. It is enough for a 100 Mbit/s link with 50 ms of latency. */
const WINDOW_BYTES = 2 ** 20;
/** The window also fits this many frames of the maximum size, so that dense frames can be pipelined. */
const WINDOW_FRAMES = 4;
/**
 * A temporary feed is closed if it delivers nothing for this long, plus the transfer time of the largest frame at 10
 * Mbit/s. Otherwise a silent source would prevent other sources from being tried. A message that is still arriving
 * extends the timeout, because a source with a budget can be much slower than that.
 */
const IDLE_MS = 5_000;
const SLOW_BYTES_PER_MS = 1_250;
/**
 * It may wait this long while other feeds from its source take up the link. Closing it would not recall what the source
 * has queued, so each retry would lengthen the queue.
 */
const MAX_QUEUED_MS = 120_000;

export interface FeedRunnerInit extends Pick<UpdateFeedInit, 'ackEvery' | 'sendsReceipts' | 'pause' | 'prepare'> {
  readonly layout: TensorLayout;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** Called if the log of `source` starts at `floor` for `origin`, which is beyond what this peer has received. */
  readonly onTooFarBehind: (origin: OriginKey, source: PeerName, floor: number) => void;
}

export interface FeedRun {
  readonly source: PeerName;
  readonly scope: Scope;
  /** Whether the feed stays open while it is idle. */
  readonly mayIdle: boolean;
  /** Called when the feed has caught up with its source. */
  readonly onCaughtUp: () => void;
  /** Called after updates are received. */
  readonly onUpdates: () => void;
  /** Replaces the runner's handler for this feed. */
  readonly onTooFarBehind?: FeedRunnerInit['onTooFarBehind'];
}

export interface FeedComponents extends NetworkAndClock {
  readonly members: Members;
  readonly inbox: Inbox;
}

/** Runs feeds and delivers their frames to the inbox. */
export class FeedRunner {
  readonly #components: FeedComponents;
  readonly #init: FeedRunnerInit;
  readonly #open = new Set<UpdateFeed>();

  constructor(components: FeedComponents, init: FeedRunnerInit) {
    this.#components = components;
    this.#init = init;
  }

  /**
   * Runs one feed until its source closes it. Aborting `end` requests a close and waits for the acknowledgment. Returns
   * true if the feed failed.
   */
  async run(
    { source, scope, mayIdle, onCaughtUp, onUpdates, onTooFarBehind = this.#init.onTooFarBehind }: FeedRun,
    end: AbortController,
  ): Promise<boolean> {
    const { signal } = end;
    const { clock, members } = this.#components;
    let lastUpdateMs = clock.nowMs();
    let hasNews = false;
    const { layout, ackEvery, sendsReceipts = false, onInvalid } = this.#init;
    const feed = new UpdateFeed(this.#components, {
      source,
      scope,
      windowBytes: Math.max(WINDOW_BYTES, WINDOW_FRAMES * maxFrameBytes(layout)),
      maxMessageBytes: maxSourceMessageBytes(layout),
      ackEvery,
      sendsReceipts,
      pause: this.#init.pause,
      prepare: this.#init.prepare,
      arrived: this.#components.inbox.arrived,
      receive: (origin, frame, from) => {
        hasNews = this.#components.inbox.accept(origin, frame, from) || hasNews;
      },
      onReceived: () => {
        if (hasNews) lastUpdateMs = clock.nowMs();
        hasNews = false;
        members.seen(source);
        onUpdates();
      },
      onCaughtUp,
      onTooFarBehind: (origin, floor) => signal.aborted || onTooFarBehind(origin, source, floor),
    });
    if (!mayIdle) void this.#endIdle(end, feed, () => lastUpdateMs);
    const tasks = this.#watchArrival(feed);
    this.#open.add(feed);
    try {
      await feed.run(signal);
      return false;
    } catch (error) {
      if (isFailure(error, 'MESSAGE_INVALID')) onInvalid(source, error.message);
      else if (!isFailure(error, 'STREAM_CLOSED')) throw error;
      return true;
    } finally {
      this.#open.delete(feed);
      tasks.stop();
    }
  }

  /** A message that is still arriving shows that its source is alive, although status messages may queue behind it. */
  #watchArrival(feed: UpdateFeed): PeriodicTasks {
    const { clock, members } = this.#components;
    const tasks = new PeriodicTasks(clock);
    let partialBytes = 0;
    tasks.every(IDLE_MS, () => {
      if (feed.partialBytes >= partialBytes + MIN_PROGRESS_BYTES) members.seen(feed.source);
      partialBytes = feed.partialBytes;
    });
    return tasks;
  }

  async #endIdle(end: AbortController, feed: UpdateFeed, lastUpdateMs: () => number): Promise<void> {
    const { clock } = this.#components;
    const timeoutMs = IDLE_MS + maxFrameBytes(this.#init.layout) / SLOW_BYTES_PER_MS;
    // Only new updates reset this, so a source cannot hold the feed with a series of useless messages.
    let partialBytes = 0;
    let aheadBytes = 0;
    while (!end.signal.aborted) {
      const leftMs = lastUpdateMs() + timeoutMs - clock.nowMs();
      const before = aheadBytes;
      aheadBytes = this.#partialBytesBeside(feed);
      // The count falls when a message is complete.
      const isQueued = -leftMs < MAX_QUEUED_MS && Math.abs(aheadBytes - before) >= MIN_PROGRESS_BYTES;
      if (leftMs <= 0 && !isQueued && feed.partialBytes < partialBytes + MIN_PROGRESS_BYTES) return end.abort();
      partialBytes = leftMs > 0 ? 0 : feed.partialBytes;
      await sleep(clock, leftMs > 0 ? leftMs : timeoutMs, end.signal);
    }
  }

  /** Returns the bytes of the messages that are arriving on the other feeds from the same source. */
  #partialBytesBeside(feed: UpdateFeed): number {
    const others = [...this.#open].filter((each) => each !== feed && each.source === feed.source);
    return others.reduce((sum, { partialBytes }) => sum + partialBytes, 0);
  }
}
