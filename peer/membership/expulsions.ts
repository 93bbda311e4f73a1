import type { PeerName } from '../../src/sum/origin.ts';
import type { EventReporter } from '../events/event-reporter.ts';
import type { Connector } from './connector.ts';
import type { Members } from './members.ts';

export interface ExpulsionsComponents {
  readonly members: Members;
  readonly connector: Connector;
  readonly reporter: EventReporter;
}

export interface ExpulsionsInit {
  readonly self: PeerName;
  /** Peers of the run, this one included. */
  readonly planned: number;
  /** Has everyone hear at once whom this peer accuses. */
  readonly announce: () => void;
}

/** How an untrusted swarm gets rid of peers that do harm: more than half of the planned ones must say so, each for itself. */
export class Expulsions {
  /** Whom this peer finds to do harm, and tells in its statuses. */
  accused: readonly PeerName[] = [];
  readonly #components: ExpulsionsComponents;
  readonly #init: ExpulsionsInit;
  readonly #expelled = new Set<PeerName>();

  constructor(components: ExpulsionsComponents, init: ExpulsionsInit) {
    this.#components = components;
    this.#init = init;
  }

  accuse(harmful: readonly PeerName[]): void {
    // Who is gone stays accused: others may not have voted yet.
    const accused = [...new Set([...harmful, ...this.accused.filter((peer) => this.#expelled.has(peer))])];
    const isNews = accused.some((peer) => !this.accused.includes(peer));
    this.accused = accused;
    if (isNews) this.#init.announce();
  }

  /** Counts the votes; returns who is expelled from now on. */
  decide(): readonly PeerName[] {
    const { members, connector, reporter } = this.#components;
    const { self, planned } = this.#init;
    const votes = new Map<PeerName, number>();
    const ballots = [...members.all()].flatMap(({ name, status }) =>
      this.#expelled.has(name) ? [] : [status?.accused ?? []],
    );
    for (const ballot of [this.accused, ...ballots]) {
      for (const peer of new Set(ballot)) votes.set(peer, (votes.get(peer) ?? 0) + 1);
    }
    const expelled = [...votes].flatMap(([peer, count]) =>
      count > planned / 2 && !this.#expelled.has(peer) ? [peer] : [],
    );
    for (const peer of expelled) {
      this.#expelled.add(peer);
      if (peer === self) {
        reporter.warn('EXPELLED', 'the others find that the updates of this peer do harm, and take no more');
        continue;
      }
      reporter.warn('PEER_EXPELLED', `more than half of all peers find that the updates of ${peer} do harm`);
      connector.expel(peer);
    }
    return expelled.filter((peer) => peer !== self);
  }
}
