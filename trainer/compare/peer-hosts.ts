import type { ComparedLink } from '../../runner/compare/links.ts';
import { Hosts } from '../../runner/local/hosts.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import type { PeerPlace } from '../run/local-swarm.ts';

/** How often the interface counters are sampled. */
const COUNT_EVERY_MS = 50;

/** Returns the total bytes sent up to a given time. */
export type SentBy = (atMs: number) => number;

/** One virtual host (a network namespace) per peer, each with its own rate-limited link. */
export class PeerHosts {
  readonly #hosts: Hosts;
  readonly places: readonly PeerPlace[];

  private constructor(hosts: Hosts, places: readonly PeerPlace[]) {
    this.#hosts = hosts;
    this.places = places;
  }

  /**
   * Throws CONFIG_INVALID if this machine cannot create network namespaces.
   *
   * @param link the link speed, or null for no limit
   */
  static async start(peers: number, link: ComparedLink | null): Promise<PeerHosts> {
    const names = Array.from({ length: peers }, (_, peer) => `peer${peer}`);
    const addressOf = (peer: number) => `10.0.${(peer + 1) >> 8}.${(peer + 1) & 255}`;
    const hosts = await Hosts.start(Object.fromEntries(names.map((name, peer) => [name, [addressOf(peer)]])));
    if (link !== null) hosts.limit(link.mbits);
    return new PeerHosts(
      hosts,
      names.map((name, peer) => ({ address: addressOf(peer), before: hosts.on(name) })),
    );
  }

  /** Samples the total bytes sent by all hosts, until `end` is called. */
  async count(clock: Clock): Promise<{ sentBy: SentBy; end(): Promise<void> }> {
    const first = await this.#hosts.sentBytes();
    const counts: { atMs: number; bytes: number }[] = [];
    const over = new AbortController();
    const sample = async () => counts.push({ bytes: (await this.#hosts.sentBytes()) - first, atMs: clock.nowMs() });
    const poll = async () => {
      while (!over.signal.aborted) {
        await sample();
        await sleep(clock, COUNT_EVERY_MS, over.signal);
      }
    };
    const counting = poll();
    return {
      sentBy: (atMs) => (counts.find((count) => count.atMs >= atMs) ?? counts.at(-1))?.bytes ?? 0,
      end: async () => {
        over.abort();
        await counting;
        await sample();
      },
    };
  }

  close(): Promise<void> {
    return this.#hosts.close();
  }
}
