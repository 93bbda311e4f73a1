import type { SwarmNode } from '../../peer/engine/swarm-node.ts';
import type { IdleSteps, ScheduleTerms } from '../../protocols/status/messages.ts';
import { idleAmong, type MeasuredPass, StallDetector } from './guards/stall-detector.ts';

/** The pace is the median over this many syncs, so that one pause of the loop does not distort it. */
const PACE_SYNCS = 5;
/** No first stall begins after this fraction of the run. */
const LAST_STALL = 0.9;

/** How far a run with `maxSteps` has come. */
export interface SwarmProgress {
  /** The steps of all peers, divided by the number of peers that began the run. */
  readonly steps: number;
  /** How much that grows with each step of this loop. */
  readonly pace: number;
}

export interface LoopScheduleInit {
  readonly maxSteps: number;
  readonly peers: number;
  /** The step of the checkpoint that the loop has loaded. */
  readonly step: number;
  readonly batchSize: number | null;
}

/** Shares the work of `maxSteps` steps per peer among peers of any speed. See peer/accumulator/README.md. */
export class LoopSchedule {
  /** What this peer proposes, and after `agree` what the swarm has agreed on. */
  terms: ScheduleTerms;
  readonly stalls = new StallDetector();
  readonly #node: SwarmNode;
  readonly #batchSize: number | null;
  #steps = 0;
  #paces: readonly number[] = [1];

  constructor(node: SwarmNode, { maxSteps, peers, step, batchSize }: LoopScheduleInit) {
    this.terms = { maxSteps, peers, firstStep: step, batchSize };
    this.#node = node;
    this.#batchSize = batchSize;
  }

  /** The progress at the last sync. */
  get progress(): SwarmProgress {
    return { steps: this.#steps, pace: this.#paces.toSorted((a, b) => a - b)[this.#paces.length >> 1]! };
  }

  get isComplete(): boolean {
    return this.#steps >= this.terms.maxSteps;
  }

  /**
   * Adopts the terms of the peers that are running, so that a joiner adds no work. Peers that start together combine
   * their proposals.
   *
   * @param isFresh Whether the run has no steps yet but those of a loaded checkpoint.
   */
  agree(isFresh: boolean): void {
    const { members, metrics } = this.#node;
    const statuses = members.live().flatMap(({ status }) => (status?.loop?.schedule ? status : []));
    const running = isFresh ? undefined : statuses.find(({ state }) => state === 'training' || state === 'finishing');
    const proposals = [this.terms, ...statuses.map(({ loop }) => loop!.schedule!)];
    const agreed = running?.loop?.schedule ?? {
      peers: Math.min(...proposals.map(({ peers }) => peers)),
      firstStep: Math.max(...proposals.map(({ firstStep }) => firstStep)),
      batchSize: meanOf([this.#batchSize, ...statuses.map(({ loop }) => loop!.batchSize)]),
    };
    this.terms = { ...agreed, maxSteps: this.terms.maxSteps };
    if (isFresh) metrics.swarm.recordOwn(agreed.firstStep);
    this.#steps = this.#count();
    this.#node.announce();
  }

  /** Call after each sync, with its number of steps. */
  advance(ownSteps: number): void {
    const steps = Math.max(this.#steps, this.#count());
    if (ownSteps > 0) this.#paces = [...this.#paces, (steps - this.#steps) / ownSteps].slice(-PACE_SYNCS);
    this.#steps = steps;
  }

  /** Adopts the progress that another loop has seen. */
  catchUp(steps: number): void {
    this.#steps = Math.max(this.#steps, steps);
  }

  /** Call when the loop has synced the whole model. */
  endPass(pass: Omit<MeasuredPass, 'step'>): void {
    const { members, metrics, reporter } = this.#node;
    const isFirst = this.stalls.idle === undefined;
    // Toward the end, the learning rate may reach zero a little sooner on one peer.
    const ratio = isFirst && this.#steps > LAST_STALL * this.terms.maxSteps ? Number.NaN : pass.ratio;
    const loops = members.trainers().map(({ status }) => status?.loop);
    const hasActivePeer = loops.some((loop) => !loop?.final && (loop?.idle?.since ?? null) === null);
    if (!this.stalls.endPass({ ...pass, ratio, step: metrics.swarm.own }, hasActivePeer)) return;
    this.#node.announce();
    const problem = "this peer's steps have almost stopped changing the weights, so they do not count toward max_steps";
    if (isFirst) reporter.warn('STEPS_STALLED', `${problem}; clip its gradients, and pass its scheduler to join`);
  }

  #count(): number {
    const { members, metrics } = this.#node;
    const { peers, firstStep, batchSize: unit } = this.terms;
    const surplus = (steps: number, batchSize: number | null | undefined, idle: IdleSteps | undefined) =>
      (steps - idleAmong(steps, idle)) * (unit && batchSize ? batchSize / unit : 1) - steps;
    let total = metrics.swarm.samples() + surplus(metrics.swarm.own, this.#batchSize, this.stalls.idle);
    for (const { samples, status } of members.all())
      total += surplus(samples, status?.loop?.batchSize, status?.loop?.idle);
    // The other peers may not have announced their first step yet.
    return Math.max(firstStep, total / peers);
  }
}

/** Returns null unless all values are known. */
function meanOf(values: readonly (number | null)[]): number | null {
  return values.includes(null) ? null : values.reduce<number>((sum, value) => sum + value!, 0) / values.length;
}
