import { waitUntil } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import { describeMember } from '../events/event-reporter.ts';
import type { PeerEvent } from '../events/events.ts';
import { contributes, type Member } from '../membership/member.ts';
import type { Completeness } from '../membership/split-watch.ts';
import { shutDownGracefully } from './graceful-shutdown.ts';
import { HangWatch, HUNG_AFTER_MS } from './hang-watch.ts';
import type { RoundDriver } from './round-driver.ts';
import type { SwarmNode } from './swarm-node.ts';

/** A peer says which peers it is waiting for after this long. */
const LATE_MS = 30_000;

export type FinishReason = Extract<PeerEvent, { type: 'finishing' }>['reason'];

export const isFinishing = ({ status }: Member): boolean => status?.state === 'finishing';

export interface FinishOptions {
  readonly reason: FinishReason;
  /** Cuts every wait short. With `afterTraining`, `finish` then throws the signal's reason. */
  readonly signal: AbortSignal;
  /** Also ends the wait for peers that are cut off. */
  readonly overtime?: AbortSignal;
  /** How long another peer may stay busy before it can finish. Draining lasts at least as long. */
  readonly busyMs?: number;
  /**
   * Set this if the peers stop training at different times. This peer then waits for as long as any other trains, and
   * calls the function once none does. It may publish more.
   */
  readonly afterTraining?: () => Promise<void>;
  /** Publishes the rest of the residual, before the other peers learn that this one is finishing. */
  readonly close?: (() => Promise<void>) | undefined;
}

/** Describes what a peer that is not finishing yet is doing. */
function activityOf({ status }: Member): string {
  if (status?.state !== 'training') return 'joining and downloading the weights';
  return status.loop?.final ? 'uploading the rest of its training' : 'training';
}

/** Ends a peer's part in the run, either together with the other peers or alone. */
export class Completion {
  /** Whether this peer has published its last update. Its status then lists the updates that it has applied. */
  isStopped = false;
  /** The peers for which this one has stopped waiting, because their loop hangs. */
  abandoned: readonly Member[] = [];
  readonly #components: { readonly node: SwarmNode; readonly clock: Clock; readonly rounds: RoundDriver };
  readonly #planned: number;
  #hasBegun = false;
  /** Whether this peer has already given the others time to stop. */
  #hasWaited = false;

  constructor(components: { node: SwarmNode; clock: Clock; rounds: RoundDriver }, planned: number) {
    this.#components = components;
    this.#planned = planned;
  }

  /** Waits until all peers in reach have the same updates. */
  async finish({ reason, signal, overtime, busyMs = 0, afterTraining, close }: FinishOptions): Promise<Completeness> {
    const { node, rounds } = this.#components;
    this.#hasWaited = afterTraining !== undefined;
    await close?.();
    if (afterTraining !== undefined) signal.throwIfAborted();
    this.#begin(reason);
    const companions = node.members.live();
    const isCovered = await (afterTraining === undefined
      ? this.#stopNow(signal, busyMs, reason === 'target', overtime)
      : this.#stopAfterOthers(signal, afterTraining));
    // The updates of a peer that joins from now on would reach only some of the finishing peers.
    rounds.stop();
    const { complete, cutOff } = this.#conclude(isCovered);
    const departed = this.#departedEarly(companions);
    const unseen = this.#endedUnseen();
    if (complete) this.#warnOfOtherModels(departed, unseen);
    const hung = this.abandoned.filter((member) => !this.#agrees(member));
    // A peer that started behind may still be receiving old status messages of peers that have long finished.
    const differs = (member: Member) => !(this.#agrees(member) ?? !node.exchange.hasStartedBehind);
    const behind = isCovered || signal.aborted ? [] : node.members.live().filter(differs);
    return {
      complete: complete && departed.length + unseen.length + hung.length === 0,
      cutOff: cutOff || this.#isOutnumberedBy([...departed, ...unseen, ...behind]),
    };
  }

  /**
   * Delivers the updates that this peer has published, while the others keep training.
   *
   * @param reason Null after a failure, which is reported otherwise.
   * @param isAnnounced Whether to enter the `finishing` state. Own loops would then expect this peer's buffers.
   */
  async leave(reason: FinishReason | null, isAnnounced: boolean): Promise<Completeness> {
    const { node, rounds } = this.#components;
    rounds.stop();
    await rounds.absorb();
    this.#begin(reason);
    this.isStopped = true;
    if (isAnnounced) node.enter('finishing');
    return this.#conclude(await this.#drain({ alone: true, awaits: () => true }));
  }

  /** Returns to training after `finish`. */
  resume(): void {
    const { node } = this.#components;
    this.isStopped = this.#hasBegun = false;
    node.exchange.catchUp.setShuttingDown(false);
    node.enter('training');
  }

  #begin(reason: FinishReason | null): void {
    const { exchange, reporter } = this.#components.node;
    exchange.catchUp.setShuttingDown(true);
    if (!this.#hasBegun && reason !== null) reporter.emit({ type: 'finishing', reason });
    this.#hasBegun = true;
  }

  /** Returns whether all live peers came to have the same updates. */
  async #stopNow(signal: AbortSignal, busyMs: number, mayResume: boolean, overtime?: AbortSignal): Promise<boolean> {
    const { node, clock } = this.#components;
    const busyUntilMs = clock.nowMs() + busyMs;
    this.isStopped = true;
    node.enter('finishing');
    const end = overtime === undefined ? signal : AbortSignal.any([signal, overtime]);
    for (;;) {
      const isCovered = await this.#drain({ alone: false, awaits: () => true, mayResume, signal });
      if (!isCovered && !end.aborted && clock.nowMs() < busyUntilMs) continue;
      if (!(await node.split.awaitReunion(end))) return isCovered;
    }
  }

  /** Like `#stopNow`, but waits for the peers that still train. Throws the signal's reason. */
  async #stopAfterOthers(signal: AbortSignal, afterTraining: () => Promise<void>): Promise<boolean> {
    const { node } = this.#components;
    const { members, split, exchange } = node;
    node.enter('finishing');
    await this.#waitForTrainers(signal);
    const hasGivenUp = split.isCutOff;
    // A lost peer that returns is awaited again. A new one is not, since other peers may have left without meeting it.
    const known = new Set([...members.all()].filter(({ status }) => contributes(status))).difference(
      new Set(this.abandoned),
    );
    const awaits = (member: Member) => isFinishing(member) || known.has(member);
    const hasStopped = (member: Member) => !awaits(member) || Boolean(member.status?.applied);
    const hasAll = ({ status }: Member) => status?.applied?.digest === exchange.inbox.taken.digest();
    await afterTraining();
    signal.throwIfAborted();
    this.isStopped = true;
    node.announce();
    for (;;) {
      // Another peer may still be waiting for a joiner that this one has not met yet.
      await waitUntil(() => members.everyLive(hasStopped), members.changes, signal);
      signal.throwIfAborted();
      const isCovered = await this.#drain({ alone: false, awaits, signal });
      const hasReturned =
        !members.everyLive(hasStopped) ||
        (!hasGivenUp && (await split.awaitReunion(signal))) ||
        (await split.awaitRecentlyLost((member) => awaits(member) && !hasAll(member), signal));
      signal.throwIfAborted();
      if (!hasReturned) return isCovered;
    }
  }

  /** Waits for as long as another live peer trains or joins, and for a while for those that it has lost. */
  async #waitForTrainers(signal: AbortSignal): Promise<void> {
    const { node, clock } = this.#components;
    const { members, reporter, split } = node;
    const isTraining = (member: Member) => !isFinishing(member);
    const watch = new HangWatch(clock);
    const training = () => members.live().filter(isTraining);
    // Status messages keep arriving from a peer that hangs, so no timer is needed.
    const isOver = () => training().filter((member) => !watch.hangs(member)).length === 0;
    const cancel = clock.after(LATE_MS, () => {
      const hint = 'to exit sooner, give finish a timeout or call leave instead';
      for (const member of training()) {
        reporter.late(member, `is still ${activityOf(member)}, so this peer is waiting for it to finish; ${hint}`);
      }
    });
    try {
      do await waitUntil(isOver, members.changes, signal);
      while ((await split.awaitReunion(signal)) || (await split.awaitRecentlyLost(isTraining, signal)));
      signal.throwIfAborted();
    } finally {
      cancel();
    }
    this.abandoned = training().filter((member) => watch.hangs(member));
    for (const member of this.abandoned) {
      const problem = `${describeMember(member)} has taken no step for ${HUNG_AFTER_MS / 60_000} minutes`;
      reporter.warn('INCOMPLETE', `${problem}, so this peer finishes without it`);
    }
  }

  /**
   * Returns whether the awaited peers came to have the same updates. After a partition, that can take long, so the wait
   * goes on past its timeout if updates are still moving, and none of them has trained all the while.
   */
  async #drain(init: {
    alone: boolean;
    awaits: (member: Member) => boolean;
    mayResume?: boolean;
    signal?: AbortSignal;
  }): Promise<boolean> {
    const { node, clock, rounds } = this.#components;
    const { members, exchange } = node;
    const { inbox, source } = exchange;
    const { alone, awaits, mayResume = false, signal } = init;
    const isPublishing = () => rounds.hasWork && signal?.aborted === false;
    const absorb = async () => {
      await rounds.absorb();
      while (isPublishing()) await rounds.changes.wait(signal);
    };
    for (;;) {
      const { activity } = exchange;
      const trainers = new Set(members.trainers().filter(awaits));
      const isCovered = await shutDownGracefully(
        { clock, members, inbox, source },
        {
          planned: this.#planned,
          published: () => exchange.published,
          alone,
          hasWaited: this.#hasWaited,
          awaits,
          mayResume,
          // Updates are also relayed in the direct topology if this peer has no connection to some live peer.
          relayed: exchange.fingerTable !== null || !members.everyLive(({ met }) => met),
          waiting: () => rounds.hasUnapplied || isPublishing(),
          absorb,
          announce: () => node.announce(),
        },
      );
      // A peer that has only just caught up has had no time to see that the run is over.
      const isHopeless = members.trainers().some((each) => trainers.has(each)) || exchange.activity === activity;
      if (isCovered || alone || signal?.aborted || isHopeless) return isCovered;
    }
  }

  #conclude(isCovered: boolean): Completeness {
    const { reporter, split } = this.#components.node;
    if (!isCovered) {
      reporter.warn(
        'INCOMPLETE',
        'timed out waiting for all live peers to receive all updates; their final models may differ',
      );
    }
    const { complete, cutOff } = split.conclude();
    return { complete: complete && isCovered, cutOff };
  }

  /** Returns whether a peer has stopped with the same updates as this one, or null if it has not stopped. */
  #agrees({ status }: Member): boolean | null {
    return status?.applied ? status.applied.digest === this.#components.node.exchange.inbox.taken.digest() : null;
  }

  /** Whether a peer has stopped with more updates than this one has. */
  #hasMoreUpdates({ status }: Member): boolean {
    return (status?.applied?.updates ?? 0) > this.#components.node.exchange.inbox.taken.total();
  }

  /** Whether the peers with this one's model are no strict majority, if those that are `apart` have another. */
  #isOutnumberedBy(apart: readonly Member[]): boolean {
    if (apart.length === 0) return false;
    const { members, split } = this.#components.node;
    const together = [...members.all()].filter((member) => this.#agrees(member));
    return together.length + 1 <= new Set([...apart, ...split.unreachable()]).size;
  }

  /** Returns the peers that may have finished with another model while this one was paused or cut off. */
  #endedUnseen(): Member[] {
    const mayDiffer = (member: Member) =>
      member.status?.loop ? !this.#agrees(member) : !member.status?.applied || this.#hasMoreUpdates(member);
    return this.#components.node.split.unaccountedFor().filter(mayDiffer);
  }

  /**
   * Returns the peers that have ended the run with other updates than this one, because they gave up waiting. Only an
   * own loop announces whether it has finished or merely left. A learner's peer counts if it has updates that this one
   * lacks, unless it has left during training and the run has since gone beyond its model.
   *
   * @param companions The peers that were live when this one began to finish.
   */
  #departedEarly(companions: readonly Member[]): Member[] {
    const { members, exchange } = this.#components.node;
    return [...members.all()].filter((member) => {
      const { status } = member;
      if (status?.state !== 'left') return false;
      if (status.loop !== undefined) return status.loop.final !== null && !this.#agrees(member);
      const counts = status.vector ?? [[status.origin, status.published] as const];
      const mayHaveFinished = companions.includes(member) || exchange.hasStartedBehind;
      return (mayHaveFinished && counts.some((count) => exchange.lacks(...count))) || this.#hasMoreUpdates(member);
    });
  }

  #warnOfOtherModels([departed]: readonly Member[], [unseen]: readonly Member[]): void {
    const { reporter } = this.#components.node;
    if (departed !== undefined) {
      const problem = `peer ${departed.name} ended the run before it had exchanged all updates with this one`;
      reporter.warn('INCOMPLETE', `${problem}, so their final models differ`);
    } else if (unseen !== undefined) {
      const problem = `peer ${unseen.name} ended while this one could not reach it`;
      reporter.warn('INCOMPLETE', `${problem}, so their final models may differ`);
    }
  }
}
