import { isFinishing } from '../../../peer/engine/completion.ts';
import { drainTimeoutMs } from '../../../peer/engine/graceful-shutdown.ts';
import type { PeerReport } from '../../../peer/events/events.ts';
import type { Member } from '../../../peer/membership/member.ts';
import type { Completeness } from '../../../peer/membership/split-watch.ts';
import type { BestScore, FinalStatus } from '../../../protocols/status/messages.ts';
import type { PeerName } from '../../../src/sum/origin.ts';
import { configError, isFailure, type MurmurError } from '../../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../../src/support/notifier.ts';
import { sleep } from '../../../src/system/clock.ts';
import { remoteHolder } from '../joining/shared-tensors.ts';
import type { AgreementComponents } from '../joining/start-agreement.ts';

/** The interval at which the remaining conditions are checked. Not all of them are announced when they change. */
const POLL_MS = 200;
/** A relay with a budget leaves once it has paced nothing for this long, which allows for several round trips. */
const RELAY_QUIET_MS = 2_000;

export interface Outcome extends Completeness {
  readonly model: NonNullable<PeerReport['model']>;
  /** Whether this peer has the lowest shard of those that finished together. */
  readonly isMain: boolean;
  /** The loss of the best model that the peers have offered, or null if none has. */
  readonly bestLoss: number | null;
}

/** Makes the tensors outside the shared sum equal, once the peers have finished and hold the same updates. */
export class FinalModel {
  readonly #components: AgreementComponents;
  readonly #planned: number;

  constructor(components: AgreementComponents, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /** @param hasStaleBuffers Whether this process has hardly trained with its compression. */
  async agree(own: FinalStatus, { complete, cutOff }: Completeness, hasStaleBuffers: boolean): Promise<Outcome> {
    const { members, exchange } = this.#components.node;
    // A peer that has all updates may have exited already, and its last status can get lost.
    const hasAll = ({ status }: Member) => status?.applied?.digest === exchange.inbox.taken.digest();
    const finishers = [...members.all()].filter(
      (member) => member.status?.loop?.final && (member.live || hasAll(member)),
    );
    const haveSameStart = finishers.every(({ status }) => status!.loop!.final!.start === own.start);
    const isEqual = await (own.isCompressed
      ? this.#copyAmongEquals(own, hasStaleBuffers)
      : this.#copyBuffers(own, finishers));
    await this.#relayUntilQuiet();
    if (!haveSameStart) throw differentStartError();
    const isMain = finishers.every((member) => byShard(this.#self(), candidateOf(member)) < 0);
    const bestLoss = [this.#self(), ...finishers.map(candidateOf)].sort(byScore)[0]!.best?.loss ?? null;
    return { complete: isEqual && complete, cutOff, model: isEqual ? 'shared' : 'differs', isMain, bestLoss };
  }

  /**
   * Copies the buffers of one peer, as DDP copies those of rank 0. That peer stays until the others have left. Returns
   * whether all tensors outside the shared sum are now equal.
   */
  async #copyBuffers(own: FinalStatus, finishers: readonly Member[]): Promise<boolean> {
    const { node, network, tensors } = this.#components;
    const all = [own, ...finishers.map(({ status }) => status!.loop!.final!)];
    const leader = this.#leader((member) => !member.status?.loop?.final?.isCompressed);
    const offered = leader === network.self ? own : node.members.get(leader)!.status!.loop?.final;
    const isEqual = haveSameChanges(all, offered?.changed);
    if (leader === network.self) {
      tensors.keepOffer();
      await this.#serve(() => true);
      return isEqual;
    }
    // Most models have no buffers that change. Peers that cannot dial each other then need no connection.
    if (offered?.buffers === own.buffers) {
      tensors.keepOffer();
      return isEqual;
    }
    return (await this.#adoptBuffers(leader)) && isEqual;
  }

  /**
   * A compressed peer keeps its buffers, because they fit its own weights. If they are stale, it copies those of a peer
   * that compresses alike. Returns false if that fails.
   */
  async #copyAmongEquals(own: FinalStatus, isStale: boolean): Promise<boolean> {
    const { node, network, tensors } = this.#components;
    const isEqual = ({ status }: Member) =>
      status?.loop?.final?.isCompressed === true && status.replica?.bitsPerWeight === tensors.replica!.bits;
    const leader = this.#leader(isEqual);
    if (leader === network.self) {
      await this.#serve(isEqual);
      return true;
    }
    const offered = node.members.get(leader)!.status!.loop!.final!;
    // An offer with a best model would replace the weights too.
    return !isStale || offered.best !== undefined || offered.buffers === own.buffers || this.#adoptBuffers(leader);
  }

  async #adoptBuffers(leader: PeerName): Promise<boolean> {
    const { node, network, tensors } = this.#components;
    try {
      if (!network.connected.has(leader)) await network.dial(node.members.get(leader)!.status!.addresses);
      await tensors.adoptBuffers(await remoteHolder(this.#components, leader));
      return true;
    } catch (error) {
      if (!isFailure(error)) throw error;
      return false;
    }
  }

  /**
   * Returns the finishing peer with the best model, or else the one that has published the most updates since it started,
   * or else the one with the lowest shard. Step counts would not do, because a peer that has just restarted has the swarm's count but new buffers.
   */
  #leader(isEligible: (member: Member) => boolean): PeerName {
    const others = this.#components.node.members
      .live()
      .filter((member) => isFinishing(member) && isEligible(member))
      .map(candidateOf);
    const [leader] = [this.#self(), ...others].sort(
      (a, b) => byScore(a, b) || b.published - a.published || byShard(a, b),
    );
    return leader!.name;
  }

  #self(): Candidate {
    const { node, network, tensors } = this.#components;
    return { name: network.self, published: node.exchange.published, shard: node.shard.number, best: tensors.best };
  }

  /** Other peers may still be copying the buffers through this one, at the pace of its budget. */
  async #relayUntilQuiet(): Promise<void> {
    const { node, network, clock } = this.#components;
    const relayed = () => network.traffic().pacedRelayBytes ?? 0;
    for (let before = 0; before !== relayed() && node.members.live().some(isFinishing);) {
      before = relayed();
      await sleep(clock, RELAY_QUIET_MS);
    }
  }

  /** Stays until the peers that may copy this one's buffers have left. */
  async #serve(mayCopy: (member: Member) => boolean): Promise<void> {
    const { node, network, clock } = this.#components;
    using idle = new Timeout(clock, drainTimeoutMs(this.#planned));
    let served = network.traffic().sentByKind.replica;
    while (!idle.hasElapsed && node.members.live().filter(mayCopy).some(isFinishing)) {
      using poll = new Timeout(clock, POLL_MS);
      await firstNotified([node.members.changes, poll]);
      if (network.traffic().sentByKind.replica > served) idle.restart();
      served = network.traffic().sentByKind.replica;
    }
  }
}

/** Whether copying the tensors that the leader offers makes the uncompressed models equal. */
function haveSameChanges(all: readonly FinalStatus[], offered: string | null | undefined): boolean {
  return all.every(({ changed, isCompressed }) => isCompressed || changed === null || changed === offered);
}

/** Most differences are refused at the start. This finds those of peers that had not met, or had loaded checkpoints. */
function differentStartError(): MurmurError {
  const problem = 'the peers began with different tensors, so there is no shared model, and this one stays as it is';
  return configError('model', problem, 'start the peers together, with the same base model');
}

interface Candidate {
  readonly name: PeerName;
  readonly published: number;
  readonly shard: number;
  readonly best: BestScore | null;
}

function candidateOf({ name, status }: Member): Candidate {
  const best = status!.loop?.final?.best ?? null;
  return { name, published: status!.published, shard: status!.shard ?? 0, best };
}

/** See `isBetter`. */
function byScore({ best: a }: Candidate, { best: b }: Candidate): number {
  return a && b ? b.sites - a.sites || a.loss - b.loss : Number(a === null) - Number(b === null);
}

function byShard(a: Candidate, b: Candidate): number {
  return a.shard - b.shard || (a.name < b.name ? -1 : 1);
}
