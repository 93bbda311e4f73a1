import { createHash } from 'node:crypto';
import type { PeerName } from '../src/sum/origin.ts';
import { invalidMessage, isFailure, timedOut } from '../src/support/errors.ts';
import type { ByteStore } from '../src/support/spool.ts';
import { type Clock, sleep } from '../src/system/clock.ts';
import { type Channel, MIN_PROGRESS_BYTES, type NetworkAndClock } from './network.ts';
import { MAX_TRIES, PIECE_BYTES, RETRY_DELAY_MS, STALL_TIMEOUT_MS } from './snapshot/constants.ts';

/** Stores the pieces of a download of known size, and hashes them. It outlives a stream, so that a retry can resume. */
export class Download {
  /** The number of bytes that have arrived. */
  offset = 0;
  readonly bytes: number;
  readonly into: ByteStore;
  readonly #name: string;
  readonly #hash = createHash('sha256');

  constructor(name: string, bytes: number, into: ByteStore) {
    this.#name = name;
    this.bytes = bytes;
    this.into = into;
  }

  get isComplete(): boolean {
    return this.offset === this.bytes;
  }

  /** Requires full-size pieces, so that a source cannot drag out a transfer. Throws MESSAGE_INVALID. */
  add(piece: Uint8Array): void {
    if (piece.length !== Math.min(PIECE_BYTES, this.bytes - this.offset))
      throw invalidMessage(this.#name, 'piece', 'has the wrong length');
    this.into.set(piece, this.offset);
    this.#hash.update(piece);
    this.offset += piece.length;
  }

  /** Call once, after the last piece. */
  hasDigest(digest: string): boolean {
    return this.#hash.digest('hex') === digest;
  }
}

/** Repeats an attempt after a broken or stalled stream, up to `MAX_TRIES` times and while `mayRetry` allows it. */
export async function withRetries<T>(
  { clock, signal }: { readonly clock: Clock; readonly signal?: AbortSignal },
  attempt: () => Promise<T>,
  mayRetry = () => !signal?.aborted,
): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await attempt();
    } catch (error) {
      const isTransient = isFailure(error, 'STREAM_CLOSED') || isFailure(error, 'TIMED_OUT');
      if (!isTransient || tries === MAX_TRIES || !mayRetry()) throw error;
    }
    await sleep(clock, tries * RETRY_DELAY_MS, signal);
  }
}

/** Sends one request, and yields the responses until the stream ends. Throws STREAM_CLOSED or TIMED_OUT. */
export async function* responsesTo(
  { network, clock }: NetworkAndClock,
  to: { readonly source: PeerName; readonly protocol: string; readonly maxMessageBytes: number },
  request: Uint8Array,
): AsyncGenerator<Uint8Array> {
  const channel = await network.open(to.source, to.protocol, { maxMessageBytes: to.maxMessageBytes });
  try {
    await withStallTimeout(clock, channel, channel.send(request));
    const messages = channel.messages()[Symbol.asyncIterator]();
    for (;;) {
      const { done, value } = await withStallTimeout(clock, channel, messages.next());
      if (done) return;
      yield value;
    }
  } finally {
    channel.abort();
  }
}

/**
 * Awaits `step`, an operation on `channel`. Aborts the channel and throws TIMED_OUT if the operation neither ends nor
 * makes progress within `STALL_TIMEOUT_MS`.
 */
export async function withStallTimeout<T>(clock: Clock, channel: Channel, step: Promise<T>): Promise<T> {
  let stalled = false;
  let cancel = () => {};
  const watch = () => {
    const before = channel.bytesMoved ?? 0;
    cancel = clock.after(STALL_TIMEOUT_MS, () => {
      stalled = (channel.bytesMoved ?? 0) - before < MIN_PROGRESS_BYTES;
      if (stalled) channel.abort();
      else watch();
    });
  };
  watch();
  try {
    return await step;
  } catch (error) {
    if (!stalled) throw error;
    const waitedFor = `peer ${channel.remote} during a snapshot transfer`;
    throw timedOut(waitedFor, STALL_TIMEOUT_MS, 'check whether that peer or its link is overloaded');
  } finally {
    cancel();
  }
}
