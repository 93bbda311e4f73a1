import type { Member } from './member.ts';
import type { Members } from './members.ts';

/** A peer's part in a swarm whose sites may differ in size. */
export interface SiteShare {
  /** The factor on its learning rate. It is 1 for the largest site. */
  readonly weight: number;
  /** The sum of the weights of all contributing peers. */
  readonly peers: number;
}

/**
 * Weights each site by the size of its training set, as FedAvg does (McMahan et al., AISTATS 2017). A small site takes as
 * many steps as a large one, so each of its rows would otherwise count many times as much.
 */
export class SiteWeights {
  /** The size of this peer's training set. Undefined if all peers count alike. */
  samples: number | undefined;
  readonly #members: Members;

  constructor(members: Members) {
    this.#members = members;
  }

  /** Returns the weight of another peer, relative to this one's. */
  ratioOf(member: Member | undefined): number {
    const samples = member?.status?.siteSamples;
    return this.samples === undefined || samples === undefined ? 1 : samples / this.samples;
  }

  /** @param contributing The number of contributing peers, including this one. */
  share(contributing: number): SiteShare {
    if (this.samples === undefined) return { weight: 1, peers: contributing };
    // A site that has left still counts here, or the small ones would then overwrite what it has taught the model.
    let largest = 1;
    for (const member of this.#members.all()) largest = Math.max(largest, this.ratioOf(member));
    const known = this.#members.live().filter(({ status }) => status?.siteSamples !== undefined);
    const mean = known.reduce((sum, member) => sum + this.ratioOf(member), 1) / (1 + known.length);
    return { weight: 1 / largest, peers: Math.max(1, (contributing * mean) / largest) };
  }
}
