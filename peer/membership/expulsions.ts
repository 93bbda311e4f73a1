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
  /** Planned number of peers, including this one. */
  readonly planned: number;
  /** Broadcasts this peer's status immediately. */
  readonly announce: () => void;
}

/** Expels peers that send harmful updates in an untrusted swarm, if a majority of the planned peers accuse them. */
export class Expulsions {
  /** The peers that this peer accuses in its status messages. */
  accused: readonly PeerName[] = [];
  readonly #components: ExpulsionsComponents;
  readonly #init: ExpulsionsInit;
  readonly #expelled = new Set<PeerName>();

  constructor(components: ExpulsionsComponents, init: ExpulsionsInit) {
    this.#components = components;
    this.#init = init;
  }

  accuse(harmful: readonly PeerName[]): void {
    // Keep accusing expelled peers, because other peers may not have counted the vote yet.
    const accused = [...new Set([...harmful, ...this.accused.filter((peer) => this.#expelled.has(peer))])];
    const hasNewAccusation = accused.some((peer) => !this.accused.includes(peer));
    this.accused = accused;
    if (hasNewAccusation) this.#init.announce();
  }

  /** The shards of the peers that have been expelled. */
  get shards(): number[] {
    return [...this.#expelled].flatMap((peer) => this.#components.members.get(peer)?.status?.shard ?? []);
  }

  /** Counts the votes, and returns the other peers that are newly expelled. */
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
        reporter.warn(
          'EXPELLED',
          "a majority of peers flagged this peer's updates as harmful and no longer accept them",
        );
        continue;
      }
      reporter.warn(
        'PEER_EXPELLED',
        `peer ${peer} was expelled because a majority of peers flagged its updates as harmful`,
      );
      connector.expel(peer);
    }
    return expelled.filter((peer) => peer !== self);
  }
}
