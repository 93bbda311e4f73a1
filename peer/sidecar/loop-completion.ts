import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import { drainTimeoutMs, shutDownGracefully } from '../graceful-shutdown.ts';
import type { Member } from '../membership/member.ts';
import type { Completeness } from '../membership/split-watch.ts';
import type { BackgroundExchange } from './background-exchange.ts';
import { remoteHolder } from './shared-tensors.ts';
import type { AgreementComponents } from './start-agreement.ts';

/** A peer says which peers it is waiting for after this long. */
const LATE_MS = 30_000;
/** The interval at which the remaining conditions are checked. Not all of them are announced when they change. */
const POLL_MS = 200;

const isFinishing = ({ status }: Member) => status?.state === 'finishing';

export interface LoopCompletionComponents extends AgreementComponents {
  readonly background: BackgroundExchange;
}

/** Ends a sidecar's part in the run, either together with the other peers or alone. */
export class LoopCompletion {
  /** Whether this peer has published its last update and waits for no trainer. Its status then lists its updates. */
  isStopped = false;
  readonly #components: LoopCompletionComponents;
  readonly #planned: number;

  constructor(components: LoopCompletionComponents, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /**
   * Publishes the closing rounds, waits until every live peer has finished too, and makes the buffers equal. Returns
   * whether all of those peers now hold the same model.
   */
  async finish(signal: AbortSignal): Promise<Completeness> {
    const { node, background } = this.#components;
    background.close();
    while (!background.isIdle) await background.changes.wait();
    this.#beginShutdown('done');
    node.enter('finishing');
    await this.#waitForTrainers(signal);
    this.isStopped = true;
    node.announce();
    // Another peer may still be waiting for a joiner that this one has not met yet.
    while (!node.members.everyLive((member) => !isFinishing(member) || Boolean(member.status?.applied))) {
      await node.members.changes.wait();
    }
    const isCovered = await this.#drain(false);
    // The updates of a peer that joins from now on would reach only some of the finishing peers.
    background.stop();
    if (!isCovered) {
      node.reporter.warn(
        'NOT_COVERED',
        'timed out waiting for all live peers to receive all updates; their final models may differ',
      );
    }
    const { complete, cutOff } = node.split.conclude();
    return { complete: (await this.#agreeOnModel()) && isCovered && complete, cutOff };
  }

  /**
   * Delivers the updates that this peer has published, while the others keep training. It does not announce that it is
   * finishing, because they would then expect its buffers.
   */
  async leave(): Promise<void> {
    this.#components.background.stop();
    await this.#components.background.absorb();
    this.#beginShutdown('asked');
    this.isStopped = true;
    await this.#drain(true);
  }

  #beginShutdown(reason: 'done' | 'asked'): void {
    const { node } = this.#components;
    node.exchange.catchUp!.hurry(true);
    node.reporter.emit({ type: 'finishing', reason });
  }

  /** Waits for as long as another live peer trains or joins, and for a while if this peer is cut off. */
  async #waitForTrainers(signal: AbortSignal): Promise<void> {
    const { node, clock } = this.#components;
    const { members, reporter } = node;
    const training = () => members.live().filter((member) => !isFinishing(member));
    const cancel = clock.after(LATE_MS, () => {
      for (const member of training())
        reporter.late(member, 'is still training, so this peer is waiting for it to finish');
    });
    do {
      while (training().length > 0) await members.changes.wait();
    } while (await node.split.awaitReunion(signal));
    cancel();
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
   * Copies the buffers of one peer, as DDP copies those of rank 0, and checks that it began from the same weights.
   * That peer stays until the others have left.
   */
  async #agreeOnModel(): Promise<boolean> {
    const { node, network, tensors } = this.#components;
    const leader = this.#leader();
    if (leader === network.self) {
      await this.#serveUntilAlone();
      return true;
    }
    try {
      if (!network.connected.has(leader)) await network.dial(node.members.get(leader)!.status!.addresses);
      const holder = await remoteHolder(this.#components, leader);
      await tensors.adoptBuffers(holder);
      if (holder.regions.start.digest === tensors.regions.start!.digest) return true;
      const problem = 'this peer began from other initial weights than the swarm, because they did not meet in time';
      node.reporter.warn('START_DIFFERS', `${problem}; start the peers together, or with the same seed`);
    } catch (error) {
      if (!isFailure(error)) throw error;
      node.reporter.warn('BUFFERS_DIFFER', `could not copy the buffers of peer ${leader}: ${error.message}`);
    }
    return false;
  }

  /**
   * Returns the finishing peer that has published the most updates since it started, and among those the one with the
   * lowest shard. Step counts would not do, because a peer that has just restarted has the swarm's count but new buffers.
   */
  #leader(): PeerName {
    const { node, network } = this.#components;
    const self = { name: network.self, published: node.exchange.published, shard: node.shard.number };
    const others = node.members.live().flatMap(({ name, status }) => {
      return status?.state === 'finishing' ? [{ name, published: status.published, shard: status.shard ?? 0 }] : [];
    });
    const [leader] = [self, ...others].sort(
      (a, b) => b.published - a.published || a.shard - b.shard || (a.name < b.name ? -1 : 1),
    );
    return leader!.name;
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
