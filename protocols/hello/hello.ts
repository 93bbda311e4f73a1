import type { ManifestSection } from '../../src/config/run-identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { MurmurError, timedOut } from '../../src/support/errors.ts';
import { RateLimit } from '../../src/support/rate-limit.ts';
import { answerOnce, type NetworkAndClock, streamClosed } from '../network.ts';
import { HELLO_MAX_BYTES, HELLO_PROTOCOL, HELLO_RATE, HELLO_TIMEOUT_MS } from './constants.ts';
import { decodeHello, differingSections, encodeHello, type Greeting, jobDigest, OWN_VERSION } from './messages.ts';

/** Returns a more specific error than MANIFEST_MISMATCH for a peer that failed the handshake, or null if there is none. */
export type ExplainMismatch = (peer: PeerName) => Promise<MurmurError | null>;

export interface HelloOptions {
  readonly explain?: ExplainMismatch | undefined;
  /** Identifies the cluster job that has started this peer. The peers of other jobs are rejected. */
  readonly job?: string | undefined;
}

/** The handshake protocol: serves this peer's manifest digests, and checks those of other peers against them. */
export class Hello {
  readonly #components: NetworkAndClock;
  readonly #digests: Readonly<Record<ManifestSection, string>>;
  readonly #explain: ExplainMismatch | undefined;
  readonly #ownJob: string | null;
  /** The peer through which this one has joined a job from outside. */
  #sponsor: { readonly peer: PeerName; readonly job: string } | null = null;

  constructor(
    components: NetworkAndClock,
    digests: Readonly<Record<ManifestSection, string>>,
    { explain, job }: HelloOptions = {},
  ) {
    this.#components = components;
    this.#digests = digests;
    this.#explain = explain;
    this.#ownJob = job === undefined ? null : jobDigest(job);
  }

  /** A peer from outside counts as part of the job that it has joined. Otherwise, it could link two jobs. */
  get #job(): string | null {
    const sponsor = this.#sponsor;
    return (
      this.#ownJob ?? (sponsor !== null && this.#components.network.connected.has(sponsor.peer) ? sponsor.job : null)
    );
  }

  /** Registers the protocol handler. Call it before the network starts. */
  start(): void {
    const requests = new RateLimit(HELLO_RATE);
    this.#components.network.handle(HELLO_PROTOCOL, { maxMessageBytes: HELLO_MAX_BYTES }, async (channel) => {
      if (!requests.allows(channel.remote, this.#components.clock.nowMs())) return channel.abort();
      await answerOnce(channel, encodeHello(this.#digests, this.#job));
    });
  }

  /**
   * Performs the handshake with `peer`. Throws like `fetchGreeting`, JOIN_FAILED if it belongs to another job, and
   * MANIFEST_MISMATCH if its manifest differs.
   */
  async greet(peer: PeerName): Promise<void> {
    const greeting = await fetchGreeting(this.#components, peer);
    const { job } = greeting;
    if (job !== null && job !== (this.#job ?? job)) {
      const hint = 'give each job its own --port, or omit that option';
      throw new MurmurError({ code: 'JOIN_FAILED', address: peer, problem: 'that peer belongs to another job', hint });
    }
    const sections = differingSections(greeting, this.#digests);
    if (sections.length === 0) {
      if (job !== null && this.#job === null) this.#sponsor = { peer, job };
      return;
    }
    const hint = 'start all peers with the same manifest file';
    throw (await this.#explain?.(peer)) ?? new MurmurError({ code: 'MANIFEST_MISMATCH', peer, sections, hint });
  }
}

/**
 * Throws MANIFEST_MISMATCH if the peer has an incompatible version, STREAM_CLOSED or TIMED_OUT if it does not respond,
 * and MESSAGE_INVALID if the response is malformed.
 */
export async function fetchGreeting({ network, clock }: NetworkAndClock, peer: PeerName): Promise<Greeting> {
  const channel = await network.open(peer, HELLO_PROTOCOL, { maxMessageBytes: HELLO_MAX_BYTES });
  let isOverdue = false;
  const cancel = clock.after(HELLO_TIMEOUT_MS, () => {
    isOverdue = true;
    channel.abort();
  });
  try {
    for await (const message of channel.messages()) {
      const greeting = decodeHello(message);
      if (greeting.isCompatible) return greeting;
      const problem = `peer ${peer} runs murmuration ${greeting.version}, which cannot train with this peer's ${OWN_VERSION}`;
      const hint = 'install the same version on every machine';
      throw new MurmurError({ code: 'MANIFEST_MISMATCH', peer, sections: ['murmuration'], problem, hint });
    }
    throw streamClosed(peer, 'closed the stream before completing the handshake');
  } catch (error) {
    if (!isOverdue) throw error;
    throw timedOut(`the handshake with peer ${peer}`, HELLO_TIMEOUT_MS, 'check whether that peer is overloaded');
  } finally {
    cancel();
    void channel.close().catch(() => channel.abort());
  }
}
