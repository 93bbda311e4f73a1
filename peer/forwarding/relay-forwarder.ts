import type { ForwardRequest } from '../../protocols/forward/messages.ts';
import type { NetworkAndClock } from '../../protocols/network.ts';
import { MAX_INCARNATIONS } from '../../protocols/updates/constants.ts';
import { spanOf } from '../../protocols/updates/frame.ts';
import { UpdateFeed } from '../../protocols/updates/update-feed.ts';
import { UpdateSource } from '../../protocols/updates/update-source.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { OriginKey, PeerName } from '../../src/sum/origin.ts';
import { UpdateLog } from '../../src/sum/update-log.ts';
import { VersionVector } from '../../src/sum/version-vector.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { Forwarder, type ForwarderInit } from './forwarder.ts';

/** A subscriber that falls further behind than this turns to the publisher. It fits the memory of the smallest hosts. */
const LOG_BYTES = 2 ** 27;
/** An own loop's updates have at most 4 MiB. A publisher with larger ones uploads them itself. */
const MAX_FRAME_BYTES = 2 ** 24;

/** Forwards updates on a dedicated relay, which belongs to no run and holds no model. */
export class RelayForwarder {
  readonly #components: NetworkAndClock;
  readonly #log = new UpdateLog(LOG_BYTES);
  readonly #source: UpdateSource;
  readonly #forwarder: Forwarder;

  /** The network's key is the only access control. */
  constructor({ network, clock }: NetworkAndClock, budget: number, onInvalid: ForwarderInit['onInvalid']) {
    const identity = new Identity(network.self, () => 0n);
    const admits = () => true;
    this.#components = { network, clock };
    this.#source = new UpdateSource(
      { network, clock, log: this.#log },
      { layout: null, unit: 1, identity, admits, onInvalid, onRemoteCount: () => {} },
    );
    this.#forwarder = new Forwarder(
      { network, clock, source: this.#source },
      { budget, admits, onInvalid, fetch: (...args) => this.#fetch(...args) },
    );
  }

  /** Registers the protocol handlers. Call it before the network starts. */
  start(): void {
    this.#source.start();
    this.#forwarder.start();
  }

  stop(): void {
    this.#forwarder.stop();
    this.#source.stop();
  }

  /** Ends at the first gap, after which the publisher serves its receivers itself. */
  async #fetch(publisher: PeerName, { vector }: ForwardRequest, signal: AbortSignal): Promise<void> {
    const end = linkedAbort(signal);
    const arrived = new VersionVector(vector);
    const origins = new Set<OriginKey>(vector.map(([origin]) => origin));
    const receive = (origin: OriginKey, frame: Uint8Array, feed: UpdateFeed) => {
      const { from, to } = spanOf(frame);
      if (from !== arrived.get(origin) || origins.add(origin).size > MAX_INCARNATIONS) return end.abort();
      arrived.advance(origin, to);
      // The frame is a view of a message, which the log must not keep alive.
      this.#log.append({ origin, from, to, bytes: new Uint8Array(frame) });
      this.#source.logGrew(origin);
      this.#forwarder.arrived(origin, to, frame.length);
      feed.consumed(origin, frame.length);
    };
    for (const [origin, count] of vector) this.#log.restart(origin, count);
    this.#source.logChanged();
    try {
      await new UpdateFeed(this.#components, {
        source: publisher,
        scope: [publisher],
        windowBytes: MAX_FRAME_BYTES,
        maxMessageBytes: MAX_FRAME_BYTES,
        ackEvery: 1,
        sendsReceipts: true,
        arrived,
        receive,
        onTooFarBehind: () => end.abort(),
      }).run(end.signal);
    } finally {
      end.abort();
      for (const origin of origins) this.#log.delete(origin);
    }
  }
}
