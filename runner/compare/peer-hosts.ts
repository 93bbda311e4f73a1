import { type Clock, sleep } from '../../src/support/clock.ts';
import { Hosts } from '../local/hosts.ts';
import type { PeerPlace } from '../local/swarm.ts';
import type { Link } from './links.ts';

/** How often what was sent is looked up. */
const COUNT_EVERY_MS = 50;

/** What was sent by a moment, in bytes. */
export type SentBy = (atMs: number) => number;

/** A host for every peer, each behind a line of its own. */
export class PeerHosts {
  readonly #hosts: Hosts;
  readonly places: readonly PeerPlace[];

  private constructor(hosts: Hosts, places: readonly PeerPlace[]) {
    this.#hosts = hosts;
    this.places = places;
  }

  /**
   * @param link null sets no limit
   * @throws CONFIG_INVALID where this machine has no hosts to give
   */
  static async start(peers: number, link: Link | null): Promise<PeerHosts> {
    const names = Array.from({ length: peers }, (_, peer) => `peer${peer}`);
    const addressOf = (peer: number) => `10.0.${(peer + 1) >> 8}.${(peer + 1) & 255}`;
    const hosts = await Hosts.start(Object.fromEntries(names.map((name, peer) => [name, [addressOf(peer)]])));
    if (link !== null) hosts.limit(link.mbits);
    return new PeerHosts(
      hosts,
      names.map((name, peer) => ({ address: addressOf(peer), before: hosts.on(name) })),
    );
  }

  /** Counts what all send from now on, until it is called off. */
  async count(clock: Clock): Promise<{ sentBy: SentBy; end(): Promise<void> }> {
    const first = await this.#hosts.sentBytes();
    const counts: { atMs: number; bytes: number }[] = [];
    const over = new AbortController();
    const look = async () => counts.push({ bytes: (await this.#hosts.sentBytes()) - first, atMs: clock.nowMs() });
    const goOn = async () => {
      while (!over.signal.aborted) {
        await look();
        await sleep(clock, COUNT_EVERY_MS, over.signal);
      }
    };
    const counting = goOn();
    return {
      sentBy: (atMs) => (counts.find((count) => count.atMs >= atMs) ?? counts.at(-1))?.bytes ?? 0,
      end: async () => {
        over.abort();
        await counting;
        await look();
      },
    };
  }

  close(): Promise<void> {
    return this.#hosts.close();
  }
}
