import { type Goal, merit, reaches, type Scores } from '../../src/config/metrics.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import { CompressionSchedule } from './compression-schedule.ts';
import type { EvaluationScope } from './learner.ts';
import type { ReplicaScores } from './learner-runner.ts';

/** An evaluation is assumed to cost about half this many steps. */
const FIRST_INTERVAL_STEPS = 16;
/** The interval is at least this fraction of the samples so far, so that a long run has few evaluations. */
const MIN_GROWTH = 0.08;

/** If another peer confirms the target, this peer evaluates early, once this fraction of the interval has passed. */
const EAGER_SHARE = 0.25;

/** The first full evaluation runs once the subset's score is within this many standard deviations of the target. */
const FIRST_DEVIATIONS = 2;
/**
 * Later full evaluations use this margin, after correcting for the last observed gap between the subset and the whole
 * test set. That gap drifts by about half a standard deviation during training.
 */
const LATER_DEVIATIONS = 1;
/** A confirmation stays valid for this many intervals, so that peers confirm roughly the same model. */
const FRESH_INTERVALS = 1;
/** Confirmations stay valid longer once a peer has stopped because of them, so that the other peers stop too. */
const STOPPING_INTERVALS = 2;
/**
 * After this many final evaluations that miss the target, a peer trains until it reaches a limit. Each miss uses up an
 * origin, and other peers accept only a limited number of origins per peer.
 */
const MAX_MISSES = 8;

/**
 * Decides when this peer evaluates, and when the swarm has converged.
 *
 * Peers evaluate a subset of the test set at intervals of swarm samples, staggered unless the peers run in
 * lockstep. If the subset comes close to the target, the whole test set is evaluated to confirm it. Training stops once
 * a majority of peers have recently confirmed. Each peer then evaluates its final model, and the run ends if a majority
 * of those models meet the target. Compressed models differ, so each of them has to. See docs/concepts/time-to-target.md.
 */
export class EvaluationPlan {
  readonly #config: SwarmConfig;
  readonly #compression: CompressionSchedule;
  /**
   * The score at which training stops, signed so that higher is better: the target plus a margin for what the saved
   * model may lose.
   */
  readonly #stopThreshold: number;
  readonly #isLockstep: boolean;
  #nextSamples: number;
  #lastSamples = 0;
  /** The standard deviation of the subset's score when the model is at the target. */
  readonly #deviation: number;
  /** An optimistic estimate of how much better the whole test set scores than the subset. */
  #wholeOverSubset: number;
  /**
   * The swarm's sample count when the whole test set last confirmed the target, or null if there is no confirmation.
   */
  confirmedAtSamples: number | null = null;
  #misses = 0;

  /** @param isLockstep Whether peers wait for each other after every round. */
  constructor(config: SwarmConfig, isLockstep: boolean, compression = new CompressionSchedule(config)) {
    const { metric, value } = config.target;
    this.#isLockstep = isLockstep;
    this.#compression = compression;
    this.#config = config;
    this.#stopThreshold = value === null ? Number.POSITIVE_INFINITY : merit(value, metric) + config.targetMargin;
    this.#nextSamples = evaluationInterval(config, 0);
    this.#deviation = deviationOfOne({ metric, value: value ?? 0 }) / Math.sqrt(config.evaluation.samples);
    this.#wholeOverSubset = FIRST_DEVIATIONS * this.#deviation;
  }

  /** Staggers this peer's evaluations by its shard. Peers in lockstep evaluate together, to avoid waiting in turn. */
  begin(shard: number): void {
    if (this.#isLockstep) return;
    this.#nextSamples = (evaluationInterval(this.#config, 0) * (shard + 1)) / this.#config.peers;
  }

  isDue(swarmSamples: number, members: Members): boolean {
    if (swarmSamples >= this.#nextSamples || this.#hasCompressionEnded(swarmSamples)) return true;
    const eager = swarmSamples - this.#lastSamples >= EAGER_SHARE * evaluationInterval(this.#config, swarmSamples);
    if (!eager || this.#counts(this.confirmedAtSamples, swarmSamples, FRESH_INTERVALS)) return false;
    return members.all().some((member) => this.#confirms(member, swarmSamples, FRESH_INTERVALS));
  }

  /**
   * Evaluates the subset, and then the whole test set if the target may have been reached. The subset is fixed, so its
   * bias is consistent, and the last gap between the two scores predicts the next.
   */
  async evaluate(
    swarmSamples: number,
    score: (scope: EvaluationScope) => Promise<ReplicaScores>,
  ): Promise<readonly ReplicaScores[]> {
    const { target } = this.#config;
    this.#lastSamples = swarmSamples;
    const interval = evaluationInterval(this.#config, swarmSamples);
    const missed = Math.max(0, Math.floor((swarmSamples - this.#nextSamples) / interval) + 1);
    this.#nextSamples += missed * interval;
    const subset = await score('subset');
    const meritOf = (scores: Scores) => merit(scores[target.metric] ?? Number.NaN, target.metric);
    const mayReach = meritOf(subset) + this.#wholeOverSubset >= this.#stopThreshold;
    const isCompressing = subset.isCompressed === false && this.#compression.earlyStart !== null;
    if (this.#misses >= MAX_MISSES || !mayReach || isCompressing) return [subset];
    const whole = await score('whole');
    // The evaluation stopped early because it had ruled out the target.
    if (!whole.whole) return [{ ...subset, tookMs: subset.tookMs + whole.tookMs }];
    this.#wholeOverSubset = meritOf(whole) - meritOf(subset) + LATER_DEVIATIONS * this.#deviation;
    if (meritOf(whole) >= this.#stopThreshold) {
      if (this.#config.compresses && !whole.isCompressed) this.#compression.earlyStart ??= swarmSamples;
      if (this.#holds(whole)) this.confirmedAtSamples = swarmSamples;
    }
    return [subset, whole];
  }

  /**
   * Records the scores of the final model and returns whether they meet the target. If they do not, any earlier
   * confirmation is withdrawn.
   */
  recordFinalScores(scores: ReplicaScores, swarmSamples: number): boolean {
    const holds = this.#holds(scores);
    this.confirmedAtSamples = holds ? swarmSamples : null;
    return holds;
  }

  /** Records that training resumes, because the final models have missed the target. */
  recordMiss(): void {
    this.#misses++;
  }

  /**
   * Returns whether enough of the peers' final models meet the target, or null if outstanding votes could change
   * the result. A vote is outstanding if its peer is finishing or has recently confirmed the target. A peer that has
   * left with the same updates as this one has voted.
   *
   * @param applied The digest of this peer's version vector.
   */
  verdict(members: Members, applied: string, swarmSamples: number): boolean | null {
    let holding = this.confirmedAtSamples === null ? 0 : 1;
    let missing = 1 - holding;
    let open = 0;
    for (const member of members.all()) {
      const { live, status } = member;
      if (live) {
        // A frozen peer has no vote, as a crashed one has none. The drain has not waited for it either.
        if (members.isOverdue(member)) continue;
        const isOpen = status?.state === 'finishing' || this.#confirms(member, swarmSamples, STOPPING_INTERVALS);
        if (isOpen) open++;
        else missing++;
      } else if (status?.state === 'left' && status.applied?.digest === applied) {
        if (status.confirmedAtSamples === null) missing++;
        else holding++;
      }
    }
    if (this.#suffices(holding, missing + open)) return true;
    return this.#suffices(holding + open, missing) ? null : false;
  }

  /** Whether enough peers have recently confirmed the target. Peers that left gracefully still count. */
  converged(members: Members, swarmSamples: number): boolean {
    const isStopping = ({ status }: Member) =>
      status !== null &&
      status.confirmedAtSamples !== null &&
      (status.state === 'finishing' || status.state === 'left');
    const intervals = members.all().some(isStopping) ? STOPPING_INTERVALS : FRESH_INTERVALS;
    let confirming = 0;
    let without = 0;
    for (const member of members.all()) {
      if (this.#confirms(member, swarmSamples, intervals)) confirming++;
      else if (member.live) without++;
    }
    const own = this.#counts(this.confirmedAtSamples, swarmSamples, intervals) ? 1 : 0;
    // A slow peer's confirmation may be stale on arrival. Any confirmation lifts its veto, because the final vote follows.
    const isUnconfirmed = ({ live, status }: Member) => live && (status?.confirmedAtSamples ?? null) === null;
    const isVetoed = this.#isUnanimous && (this.confirmedAtSamples === null || members.all().some(isUnconfirmed));
    return !isVetoed && own + confirming > 1 - own + without;
  }

  /** The replicas are at their best when an early compression schedule ends, so all peers evaluate then. */
  #hasCompressionEnded(swarmSamples: number): boolean {
    const end = this.#compression.end(swarmSamples);
    return this.#lastSamples < end && end <= swarmSamples && end < this.#config.limits.samples;
  }

  /** An untrusted peer gets no veto. */
  get #isUnanimous(): boolean {
    const { compresses, maxUpdateNorm } = this.#config;
    return maxUpdateNorm === null && (compresses || this.#compression.earlyStart !== null);
  }

  #suffices(yes: number, no: number): boolean {
    return this.#isUnanimous ? no === 0 : yes > no;
  }

  #holds(scores: ReplicaScores): boolean {
    const { target } = this.#config;
    const fits = target.replicaBytes === null || scores.replicaBytes! <= target.replicaBytes;
    return reaches(scores, target) && fits && scores.isCompressed !== false;
  }

  #confirms({ live, status }: Member, swarmSamples: number, intervals: number): boolean {
    const canVote = live || status?.state === 'left';
    return canVote && this.#counts(status?.confirmedAtSamples ?? null, swarmSamples, intervals);
  }

  #counts(confirmedAtSamples: number | null, swarmSamples: number, intervals: number): boolean {
    if (confirmedAtSamples === null) return false;
    // Also reject confirmations dated far in the future, which would otherwise never expire.
    return Math.abs(swarmSamples - confirmedAtSamples) <= intervals * evaluationInterval(this.#config, swarmSamples);
  }
}

/**
 * Estimates the standard deviation of one sample's score when the mean is at the goal. Accuracy is a Bernoulli
 * variable. The standard deviation of a loss or an error is about as large as its mean.
 */
function deviationOfOne({ metric, value }: Goal): number {
  const ofShare = Math.sqrt(Math.max(0, value * (1 - value)));
  return metric === 'accuracy' ? ofShare : Math.max(value, ofShare);
}

/**
 * Returns the swarm's samples between two evaluations. By default, that does not depend on the run's limit, and so neither
 * does the time to target. A square root balances the cost of evaluating against that of noticing the target late.
 */
function evaluationInterval({ evaluation, peers, batchSize }: SwarmConfig, swarmSamples: number): number {
  if (!evaluation.grows) return evaluation.everySamples;
  const first = FIRST_INTERVAL_STEPS * peers * batchSize;
  return Math.max(first, Math.sqrt(first * swarmSamples), MIN_GROWTH * swarmSamples);
}
