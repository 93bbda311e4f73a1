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

  async agree(own: FinalStatus, { complete, cutOff }: Completeness): Promise<Outcome> {
    const { members, exchange } = this.#components.node;
    // A peer that has all updates may have exited already, and its last status can get lost.
    const hasAll = ({ status }: Member) => status?.applied?.digest === exchange.inbox.taken.digest();
    const finishers = [...members.all()].filter(
      (member) => member.status?.loop?.final && (member.live || hasAll(member)),
    );
    const haveSameStart = finishers.every(({ status }) => status!.loop!.final!.start === own.start);
    const isEqual = await this.#copyBuffers(own, finishers);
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
    if (own.isCompressed) return true;
    const leader = this.#leader();
    const offered = leader === network.self ? own : node.members.get(leader)!.status!.loop?.final;
    const isEqual = haveSameChanges(all, offered?.changed);
    if (leader === network.self) {
      tensors.keepOffer();
      await this.#serveUntilAlone();
      return isEqual;
    }
    // Most models have no buffers that change. Peers that cannot dial each other then need no connection.
    if (offered?.buffers === own.buffers) {
      tensors.keepOffer();
      return isEqual;
    }
    try {
      if (!network.connected.has(leader)) await network.dial(node.members.get(leader)!.status!.addresses);
      await tensors.adoptBuffers(await remoteHolder(this.#components, leader));
      return isEqual;
    } catch (error) {
      if (!isFailure(error)) throw error;
      return false;
    }
  }

  /**
   * Returns the finishing peer with the best model, or else the one that has published the most updates since it started,
   * or else the one with the lowest shard. Step counts would not do, because a peer that has just restarted has the swarm's count but new buffers.
   */
  #leader(): PeerName {
    const others = this.#components.node.members
      .live()
      .filter((member) => isFinishing(member) && !member.status?.loop?.final?.isCompressed)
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

  async #serveUntilAlone(): Promise<void> {
    const { node, network, clock } = this.#components;
    using idle = new Timeout(clock, drainTimeoutMs(this.#planned));
    let served = network.traffic().sentByKind.replica;
    while (!idle.hasElapsed && node.members.live().some(isFinishing)) {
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
