import type { PeerName } from '../../src/sum/origin.ts';
import { firstNotified, Timeout } from '../../src/support/notifier.ts';
import type { Clock } from '../../src/system/clock.ts';
import type { PublishedFrame } from '../accumulator/update-frames.ts';
import { BitReservoir } from '../planner/bit-reservoir.ts';
import type { PlannedRound, RoundPlanner } from '../planner/round-planner.ts';
import type { SendAllowance } from '../planner/send-allowance.ts';
import { MAX_STREAMED_RATE } from '../planner/stream-plan.ts';
import type { SwarmNode } from './swarm-node.ts';

/** The interval at which an update that is held back checks its allowance again. */
export const RECHECK_MS = 250;
/** A streamed partition is skipped while a receiver has not acknowledged this many. */
const MAX_STREAMED_BACKLOG = 16;
/** The same for the whole model. Its updates are much larger, so a longer queue would clog a slow link. */
const MAX_WHOLE_BACKLOG = 1;
/** A streamed model makes up for cut rounds unless its updates take this many steps to be confirmed. */
const HELD_STEPS = 16;

/** Returns how many updates may be unacknowledged, in a pass of this many updates and rounds. */
export function maxBacklogOf(passUpdates: number, passRounds: number): number {
  return (passRounds === 1 ? MAX_WHOLE_BACKLOG : MAX_STREAMED_BACKLOG) * Math.ceil(passUpdates / passRounds);
}

export interface UplinkComponents {
  readonly node: SwarmNode;
  readonly clock: Clock;
  readonly planner: RoundPlanner;
  readonly allowance: SendAllowance;
}

/** The permission to publish one of the `passRounds` partitions of a pass. */
export interface Grant {
  readonly passRounds: number;
  /** The bits per entry of the partition. */
  readonly rate: number;
  /** The bytes that are due to this round, without those that earlier rounds have saved. */
  readonly bytes: number;
}

/** Grants each round the rate that the link, the budget and the receivers allow, and sends its frames. */
export class Uplink {
  readonly #components: UplinkComponents;
  readonly #parameters: number;
  readonly #reservoir = new BitReservoir();

  constructor(components: UplinkComponents, parameters: number) {
    this.#components = components;
    this.#parameters = parameters;
  }

  /**
   * Returns the rate of a round's update, or null if the link or a receiver cannot keep up.
   *
   * @param passRounds The number of partitions in the round's pass, which an earlier plan may have chosen.
   */
  grant(plan: PlannedRound, passRounds: number): Grant | null {
    const { planner } = this.#components;
    const size = this.#parameters;
    const bytes = this.available((plan.rate! * Math.min(passRounds, plan.passRounds) * size) / passRounds / 8);
    if (this.#isStalled({ ...plan, passRounds }) || bytes <= 0) return null;
    const most = Math.min(planner.link.maxRoundBytes, (MAX_STREAMED_RATE * size) / passRounds / 8);
    const bonus = planner.isLinkBound ? Math.max(0, Math.min(this.#reservoir.bonus, most - bytes)) : 0;
    const admitted = this.#admitted(bytes + bonus, plan);
    if (admitted === 0) return null;
    return { passRounds, bytes: Math.min(bytes, admitted), rate: (8 * admitted * passRounds) / size };
  }

  /** Logs a frame and sends it to the subscribers. Returns its size. A strategy that shares no updates passes null. */
  send(frame: PublishedFrame | null): number {
    const { exchange, metrics } = this.#components.node;
    exchange.endRound(frame);
    if (frame !== null) metrics.counters.published(frame.bytes);
    return frame?.bytes.length ?? 0;
  }

  /** Charges the bytes that have been sent since `sentMs` to the budget, and measures the link by their delivery. */
  settle(bytes: number, sentMs: number, grant?: Grant): void {
    const { node, planner, allowance } = this.#components;
    planner.link.sent(node.exchange.published, bytes, sentMs);
    allowance.spend(
      grant && grant.passRounds > 1 ? this.#reservoir.settle(grant.bytes, bytes, grant.passRounds) : bytes,
    );
  }

  /** Charges bytes to the budget, without measuring the link. */
  spend(bytes: number): void {
    this.#components.allowance.spend(bytes);
  }

  /** Returns how many of the wanted bytes the budget allows now. */
  available(wanted: number): number {
    const { node, planner, allowance } = this.#components;
    const receivers = node.members.live().length;
    const copies = planner.forwarder === null ? receivers : planner.copies;
    return allowance.available(wanted, receivers, node.exchange.source.hasLaggingSubscriber, copies);
  }

  /** Returns the number of updates that the slowest active subscriber has not acknowledged. */
  backlog(isAwaited = (peer: PeerName) => this.#isAwaited(peer)): number {
    const { node, clock } = this.#components;
    return node.exchange.source.backlog(node.exchange.published, isAwaited, clock.nowMs());
  }

  /**
   * Like `backlog`, for the last uploads of a run. If all receivers are quiet, it counts them too, because their messages
   * may be queued on a slow link that must not be filled further.
   */
  closingBacklog(): number {
    const { members } = this.#components.node;
    const areAllQuiet = members.everyLive(({ name }) => !members.isActive(name));
    return areAllQuiet ? this.backlog((peer) => members.isLive(peer)) : this.backlog();
  }

  /** Whether this peer or a receiver is too far behind for another round of this plan. */
  #isStalled({ partitions, passRounds }: PlannedRound): boolean {
    return this.#components.node.exchange.catchUp.isStale || this.backlog() > maxBacklogOf(partitions, passRounds);
  }

  /** Whether a round of this plan will be skipped, or cut to less than half while the link is far behind. */
  isHoldingBack(plan: PlannedRound): boolean {
    const bytes = (plan.rate! * this.#parameters) / 8;
    const { link, stepMs } = this.#components.planner;
    const isLasting = plan.passRounds === 1 || link.latencyMs + link.queuedMs >= HELD_STEPS * stepMs;
    return this.#isStalled(plan) || (isLasting && 2 * this.#admitted(bytes, plan) < bytes);
  }

  /** Waits until the budget allows another update, and at most `inFlight` updates are unacknowledged. */
  async awaitRoom(inFlight: number, isOver: () => boolean, signal: AbortSignal): Promise<void> {
    const { node, clock, allowance } = this.#components;
    const hasRoom = () => !node.exchange.catchUp.isStale && this.closingBacklog() <= inFlight && this.available(1) > 0;
    while (!isOver() && !hasRoom()) {
      using recheck = new Timeout(clock, Math.min(RECHECK_MS, allowance.refillMs ?? RECHECK_MS));
      await firstNotified([node.exchange.source.progress, recheck], signal);
    }
  }

  #admitted(bytes: number, { localSteps }: PlannedRound): number {
    return this.#components.planner.admitted(bytes, localSteps, this.#reservoir.capacity);
  }

  #isAwaited(peer: PeerName): boolean {
    const { node, planner } = this.#components;
    return node.members.isAwaited(peer) || peer === planner.forwarder?.name;
  }
}
