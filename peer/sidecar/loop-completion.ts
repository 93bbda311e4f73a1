import type { FinalDigests } from '../../protocols/status/messages.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { sleep } from '../../src/support/clock.ts';
import { isFailure } from '../../src/support/errors.ts';
import { firstNotified, type Notifier, Timeout } from '../../src/support/notifier.ts';
import type { PeerReport } from '../events/events.ts';
import { drainTimeoutMs, shutDownGracefully } from '../graceful-shutdown.ts';
import type { Member } from '../membership/member.ts';
import type { Completeness } from '../membership/split-watch.ts';
import type { BackgroundExchange } from './background-exchange.ts';
import type { FinalAverage } from './final-average.ts';
import type { LoopStatusBoard } from './loop-status.ts';
import { remoteHolder } from './shared-tensors.ts';
import type { AgreementComponents } from './start-agreement.ts';

/** A peer says which peers it is waiting for after this long. */
const LATE_MS = 30_000;
/** The interval at which the remaining conditions are checked. Not all of them are announced when they change. */
const POLL_MS = 200;
/** A relay with a budget leaves once it has paced nothing for this long, which allows for several round trips. */
const RELAY_QUIET_MS = 2_000;

const isFinishing = ({ status }: Member) => status?.state === 'finishing';

export interface LoopCompletionComponents extends AgreementComponents {
  readonly background: BackgroundExchange;
  readonly status: LoopStatusBoard;
  readonly average: FinalAverage;
}

export interface Outcome extends Completeness {
  readonly model: NonNullable<PeerReport['model']>;
  /** Whether this peer has the lowest shard of those that finished together. */
  readonly isMain: boolean;
}

/** Ends a sidecar's part in the run, either together with the other peers or alone. */
export class LoopCompletion {
  /** Whether this peer has published its last update and waits for no trainer. Its status then lists its updates. */
  isStopped = false;
  readonly #components: LoopCompletionComponents;
  readonly #planned: number;
  #isShuttingDown = false;

  constructor(components: LoopCompletionComponents, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /**
   * Publishes the closing rounds, waits until every live peer has finished too, and makes the buffers equal. Returns
   * whether all of those peers now hold the same model. Throws the reason of `signal` at the next wait after it aborts.
   */
  async finish(digests: FinalDigests, signal: AbortSignal): Promise<Outcome> {
    const { node, background, status, average } = this.#components;
    const { members } = node;
    await waitUntil(() => background.isIdle, background.changes, signal);
    this.#beginShutdown('done');
    status.final = { ...digests, averages: average.isPending };
    node.enter('finishing');
    await this.#waitForTrainers(signal);
    if (average.isPending) {
      await average.takeTurn(this.#planned, signal);
      await waitUntil(() => background.isIdle, background.changes, signal);
    }
    const companions = members.live();
    this.isStopped = true;
    node.announce();
    // Another peer may still be waiting for a joiner that this one has not met yet.
    const isStopped = (member: Member) => !isFinishing(member) || Boolean(member.status?.applied);
    await waitUntil(() => members.everyLive(isStopped), members.changes, signal);
    const isCovered = await this.#drain(false);
    signal.throwIfAborted();
    // The updates of a peer that joins from now on would reach only some of the finishing peers.
    background.stop();
    if (!isCovered) {
      node.reporter.warn(
        'NOT_COVERED',
        'timed out waiting for all live peers to receive all updates; their final models may differ',
      );
    }
    const { complete, cutOff } = node.split.conclude();
    // A peer that has all updates may have exited already, and its last status can get lost.
    const hasAll = ({ status }: Member) => status?.applied?.digest === node.exchange.inbox.taken.digest();
    const finishers = companions.filter((member) => member.status?.loop?.final && (member.live || hasAll(member)));
    const isEqual = await this.#agreeOnModel(digests, finishers);
    await this.#relayUntilQuiet();
    const isMain = finishers.every((member) => byShard(this.#self(), candidateOf(member)) < 0);
    return { complete: isEqual && isCovered && complete, cutOff, model: isEqual ? 'shared' : 'differs', isMain };
  }

  /**
   * Delivers the updates that this peer has published, while the others keep training. It does not announce that it is
   * finishing, because they would then expect its buffers.
   */
  async leave(): Promise<Outcome> {
    const { node, background, status } = this.#components;
    status.final = null;
    background.stop();
    await background.absorb();
    this.#beginShutdown('asked');
    this.isStopped = true;
    await this.#drain(true);
    return { ...node.split.conclude(), model: 'own', isMain: node.shard.number === 0 };
  }

  #beginShutdown(reason: 'done' | 'asked'): void {
    const { node } = this.#components;
    if (this.#isShuttingDown) return;
    this.#isShuttingDown = true;
    node.exchange.catchUp!.hurry(true);
    node.reporter.emit({ type: 'finishing', reason });
  }

  /** Waits for as long as another live peer trains or joins, and for a while if this peer is cut off. */
  async #waitForTrainers(signal: AbortSignal): Promise<void> {
    const { node, clock } = this.#components;
    const { members, reporter } = node;
    const training = () => members.live().filter((member) => !isFinishing(member));
    const cancel = clock.after(LATE_MS, () => {
      const hint = 'to exit sooner, give finish a timeout or call leave instead';
      for (const member of training()) {
        reporter.late(member, `is still training, so this peer is waiting for it to finish; ${hint}`);
      }
    });
    try {
      do await waitUntil(() => training().length === 0, members.changes, signal);
      while (await node.split.awaitReunion(signal));
      signal.throwIfAborted();
    } finally {
      cancel();
    }
  }

  /** Waits until the other peers have the same updates. It times out only if no update moves. */
  async #drain(alone: boolean): Promise<boolean> {
    const { node, clock, background } = this.#components;
    const { members, exchange } = node;
    const { inbox, source } = exchange;
    for (let before = -1; before !== exchange.activity; ) {
      before = exchange.activity;
      const isCovered = await shutDownGracefully(
        { clock, members, inbox, source },
        {
          planned: this.#planned,
          published: () => exchange.published,
          alone,
          awaits: (member) => alone || isFinishing(member),
          relayed: exchange.fingerTable !== null || !members.everyLive(({ met }) => met),
          waiting: () => background.hasUnapplied,
          absorb: () => background.absorb(),
          announce: () => node.announce(),
        },
      );
      if (isCovered || alone) return isCovered;
    }
    return false;
  }

  /**
   * Copies the buffers of one peer, as DDP copies those of rank 0. That peer stays until the others have left. Returns
   * whether all tensors outside the shared sum are now equal.
   */
  async #agreeOnModel(own: FinalDigests, finishers: readonly Member[]): Promise<boolean> {
    const { node, network, tensors } = this.#components;
    const leader = this.#leader();
    const offered = leader === network.self ? own : node.members.get(leader)!.status!.loop?.final;
    const isEqual = this.#compare([own, ...finishers.map(({ status }) => status!.loop!.final!)], offered?.changed);
    if (leader === network.self) {
      await this.#serveUntilAlone();
      return isEqual;
    }
    try {
      if (!network.connected.has(leader)) await network.dial(node.members.get(leader)!.status!.addresses);
      await tensors.adoptBuffers(await remoteHolder(this.#components, leader));
      return isEqual;
    } catch (error) {
      if (!isFailure(error)) throw error;
      node.reporter.warn('BUFFERS_DIFFER', `could not copy the buffers of peer ${leader}: ${error.message}`);
      return false;
    }
  }

  /** Warns and returns false if copying the tensors that the leader offers cannot make all models equal. */
  #compare(all: readonly FinalDigests[], offered: string | null | undefined): boolean {
    const { reporter } = this.#components.node;
    if (all.some(({ start }) => start !== all[0]!.start)) {
      const problem = 'the final models differ, because the peers began with different tensors';
      const hint = 'start the peers together, with the same base model and the same setting for buffers';
      reporter.warn('START_DIFFERS', `${problem}; ${hint}`);
      return false;
    }
    if (all.every(({ changed }) => changed === null || changed === offered)) return true;
    const problem = 'the final models differ, because the peers changed different frozen tensors or large buffers';
    reporter.warn('BUFFERS_DIFFER', `${problem}; change the same tensors on every peer, or do so before joining`);
    return false;
  }

  /**
   * Returns the finishing peer that has published the most updates since it started, and among those the one with the
   * lowest shard. Step counts would not do, because a peer that has just restarted has the swarm's count but new buffers.
   */
  #leader(): PeerName {
    const others = this.#components.node.members.live().filter(isFinishing).map(candidateOf);
    const [leader] = [this.#self(), ...others].sort((a, b) => b.published - a.published || byShard(a, b));
    return leader!.name;
  }

  #self(): Candidate {
    const { node, network } = this.#components;
    return { name: network.self, published: node.exchange.published, shard: node.shard.number };
  }

  /** Other peers may still be copying the buffers through this one, at the pace of its budget. */
  async #relayUntilQuiet(): Promise<void> {
    const { node, network, clock } = this.#components;
    const relayed = () => network.traffic().pacedRelayBytes ?? 0;
    for (let before = 0; before !== relayed() && node.members.live().some(isFinishing); ) {
      before = relayed();
      await sleep(clock, RELAY_QUIET_MS);
    }
  }

  async #serveUntilAlone(): Promise<void> {
    const { node, network, clock } = this.#components;
    const idle = new Timeout(clock, drainTimeoutMs(this.#planned));
    let served = network.traffic().sentByKind.replica;
    while (!idle.hasElapsed && node.members.live().some(isFinishing)) {
      const poll = new Timeout(clock, POLL_MS);
      await firstNotified([node.members.changes, poll]);
      poll.cancel();
      if (network.traffic().sentByKind.replica > served) idle.restart();
      served = network.traffic().sentByKind.replica;
    }
    idle.cancel();
  }
}

interface Candidate {
  readonly name: PeerName;
  readonly published: number;
  readonly shard: number;
}

function candidateOf({ name, status }: Member): Candidate {
  return { name, published: status!.published, shard: status!.shard ?? 0 };
}

function byShard(a: Candidate, b: Candidate): number {
  return a.shard - b.shard || (a.name < b.name ? -1 : 1);
}

async function waitUntil(condition: () => boolean, changes: Notifier, signal: AbortSignal): Promise<void> {
  while (!signal.aborted && !condition()) await changes.wait(signal);
  signal.throwIfAborted();
}
