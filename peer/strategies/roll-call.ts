import { hash } from 'node:crypto';
import { GROUP_KEY_BYTES } from '../../protocols/reduce/messages.ts';
import type { ReduceChannels } from '../../protocols/reduce/reduce-channels.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { STOP_GRACE_MS } from '../engine/graceful-shutdown.ts';
import type { DeliveryComponents } from '../exchange/delivery.ts';
import { contributes } from '../membership/member.ts';

/** How long peers try to agree on a group, in addition to the time that the others need to end their rounds. */
const ROLL_CALL_TIMEOUT_MS = 30_000;
/** The same once a peer is finishing. One that leaves alone is gone by then, and any other waits for this one. */
const DEPARTURE_TIMEOUT_MS = 3 * STOP_GRACE_MS;
/** After a timeout, the peers train this many times as long before they try again with the same members. */
const RETRY_FACTOR = 10;
/** Adopted snapshots and failed channels notify nobody, so the proposal is checked at this interval. */
const RECHECK_MS = 100;

export interface RollCallComponents extends Pick<DeliveryComponents, 'network' | 'clock' | 'members' | 'inbox'> {
  readonly channels: ReduceChannels;
}

/** Finds the group of a collective: all live peers, once each of them names the same peers and has the same updates. */
export class RollCall {
  readonly #components: RollCallComponents;
  #attempt = 0;
  /** The members and the time at which this peer went on without a group. */
  #gaveUp: { readonly situation: string; readonly retryAtMs: number } | null = null;

  constructor(components: RollCallComponents) {
    this.#components = components;
  }

  /** The other live peers, in the order of their names. */
  get #others(): PeerName[] {
    return this.#components.members.liveNames().sort();
  }

  /** Whether a peer without a group has a reason to try again. */
  get isDue(): boolean {
    const gaveUp = this.#gaveUp;
    if (gaveUp === null || this.#components.clock.nowMs() >= gaveUp.retryAtMs) return true;
    return gaveUp.situation !== this.#situation || this.#latestAttempt > this.#attempt;
  }

  /** Whether a group still consists of the live peers, and none of them has left it. */
  holds(peers: readonly PeerName[]): boolean {
    const { channels } = this.#components;
    const others = this.#others;
    return others.length + 1 === peers.length && others.every((name) => peers.includes(name) && channels.agrees(name));
  }

  /**
   * Returns the sorted names of the group, including this peer. Returns null if this peer is alone, if `signal` aborts,
   * or if the peers do not agree in time, for example because two of them cannot connect.
   *
   * @param roundMs How long another peer may need to end its round.
   */
  async find(roundMs: number, signal: AbortSignal): Promise<PeerName[] | null> {
    const { network, clock, members, inbox, channels } = this.#components;
    const startMs = clock.nowMs();
    this.#attempt++;
    this.#gaveUp = null;
    while (!signal.aborted) {
      const others = this.#others;
      const peers = [network.self, ...others].sort();
      const attempt = (this.#attempt = Math.max(this.#attempt, this.#latestAttempt));
      const hasGivenUp = (name: PeerName) => {
        const proposal = channels.proposalOf(name);
        return proposal?.attempt === attempt && proposal.key === null;
      };
      const isFinishing = members.live().some(({ status }) => status?.state === 'finishing');
      const timeoutMs = isFinishing ? DEPARTURE_TIMEOUT_MS : ROLL_CALL_TIMEOUT_MS + 2 * roundMs;
      if (others.length === 0 || others.some(hasGivenUp) || clock.nowMs() - startMs >= timeoutMs) break;
      channels.propose({ attempt, key: keyOf(peers, inbox.arrived.digest()) }, others);
      // A peer's share of the sum depends on how many peers it knows to contribute.
      if (members.everyLive(({ name, status }) => contributes(status) && channels.agrees(name))) return peers;
      using recheck = new Timeout(clock, RECHECK_MS);
      await firstNotified([channels.changes, members.changes, inbox.arrivals, recheck], signal);
    }
    if (!signal.aborted) this.giveUp();
    return null;
  }

  /** Tells the other peers not to wait for this one. */
  giveUp(): void {
    const { clock, channels } = this.#components;
    channels.propose({ attempt: this.#attempt, key: null }, this.#others);
    this.#gaveUp = { situation: this.#situation, retryAtMs: clock.nowMs() + RETRY_FACTOR * ROLL_CALL_TIMEOUT_MS };
  }

  get #latestAttempt(): number {
    return Math.max(0, ...this.#others.map((name) => this.#components.channels.proposalOf(name)?.attempt ?? 0));
  }

  get #situation(): string {
    const { network, members } = this.#components;
    return String(members.live().map(({ name, status }) => [name, status?.state, network.connected.has(name)]));
  }
}

function keyOf(peers: readonly PeerName[], updates: string): string {
  return hash('sha256', JSON.stringify([peers, updates])).slice(0, 2 * GROUP_KEY_BYTES);
}
