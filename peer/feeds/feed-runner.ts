import type { Network } from '../../protocols/network.ts';
import { maxFrameBytes, maxSourceMessageBytes } from '../../protocols/updates/constants.ts';
import type { Scope } from '../../protocols/updates/scope.ts';
import { UpdateFeed } from '../../protocols/updates/update-feed.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import type { TensorLayout } from '../../src/sum/tensor-layout.ts';
import { type Clock, sleep } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import type { Members } from '../membership/members.ts';
import type { Inbox } from './inbox.ts';

/** Updates under way on one feed: enough to cover a link of 100 Mbit/s and 50 ms. */
const WINDOW_BYTES = 2 ** 20;
/** The window in frames of the largest kind, so that a dense one does not wait for the one before it. */
const WINDOW_FRAMES = 4;
/**
 * A feed that is to end once it is level makes room for another one where it has brought nothing for this long, and as
 * long as the longest frame takes at 10 Mbit/s: a source that says nothing would keep everybody else from being asked.
 */
const IDLE_MS = 5_000;
const SLOW_BYTES_PER_MS = 1_250;

export interface FeedRunnerInit {
  readonly layout: TensorLayout;
  /** See `UpdateFeedInit`. */
  readonly tellEvery: number;
  readonly onInvalid: (peer: PeerName, problem: string) => void;
  /** `source` holds updates of `origin` from `floor` on, and this peer stands below. */
  readonly onTooFarBehind: (origin: OriginKey, source: PeerName, floor: number) => void;
}

export interface FeedRun {
  readonly source: PeerName;
  readonly scope: Scope;
  /** Whether it stays where there is nothing to bring. */
  readonly mayRest: boolean;
  readonly onLevel: () => void;
  /** Some have come. */
  readonly onUpdates: () => void;
}

/** Runs feeds into the inbox, each to its end. */
export class FeedRunner {
  readonly #components: { readonly network: Network; readonly clock: Clock; readonly members: Members };
  readonly #inbox: Inbox;
  readonly #init: FeedRunnerInit;

  constructor(components: { network: Network; clock: Clock; members: Members; inbox: Inbox }, init: FeedRunnerInit) {
    this.#components = components;
    this.#inbox = components.inbox;
    this.#init = init;
  }

  /** Runs one feed until its source closes, or has acknowledged the close that an abort of `end` asks for. Tells whether it failed. */
  async run({ source, scope, mayRest, onLevel, onUpdates }: FeedRun, end: AbortController): Promise<boolean> {
    const { signal } = end;
    const { clock, members } = this.#components;
    let newsMs = clock.nowMs();
    let hasNews = false;
    if (!mayRest) void this.#endIdle(end, () => newsMs);
    const { layout, tellEvery, onInvalid, onTooFarBehind } = this.#init;
    const feed = new UpdateFeed(this.#components, {
      source,
      scope,
      windowBytes: Math.max(WINDOW_BYTES, WINDOW_FRAMES * maxFrameBytes(layout)),
      maxMessageBytes: maxSourceMessageBytes(layout),
      tellEvery,
      arrived: this.#inbox.arrived,
      receive: (origin, frame, from) => {
        hasNews = this.#inbox.accept(origin, frame, from) || hasNews;
      },
      onReceived: () => {
        if (hasNews) newsMs = clock.nowMs();
        hasNews = false;
        members.seen(source);
        onUpdates();
      },
      onLevel,
      onTooFarBehind: (origin, floor) => signal.aborted || onTooFarBehind(origin, source, floor),
    });
    try {
      await feed.run(signal);
      return false;
    } catch (error) {
      if (isFailure(error, 'MESSAGE_INVALID')) onInvalid(source, error.message);
      else if (!isFailure(error, 'STREAM_CLOSED')) throw error;
      return true;
    }
  }

  async #endIdle(end: AbortController, newsMs: () => number): Promise<void> {
    const { clock } = this.#components;
    const patienceMs = IDLE_MS + maxFrameBytes(this.#init.layout) / SLOW_BYTES_PER_MS;
    while (!end.signal.aborted) {
      const leftMs = newsMs() + patienceMs - clock.nowMs();
      if (leftMs <= 0) end.abort();
      else await sleep(clock, leftMs, end.signal);
    }
  }
}
