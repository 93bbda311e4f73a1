import type { SwarmConfig } from '../../src/swarm-config.ts';
import { type Goal, merit, reaches, type Scores } from '../../src/tasks/metrics.ts';
import type { Member } from '../membership/member.ts';
import type { Members } from '../membership/members.ts';
import type { EvaluationScope, ReplicaScores } from '../replica/replica-host.ts';

/** A peer that sees another reach the target looks again itself once this share of the usual interval has passed. */
const EAGER_SHARE = 0.25;

/** The whole test set is first asked where the stand-in samples are this many standard deviations below the target. */
const FIRST_DEVIATIONS = 2;
/** And later where they are, less the difference last seen: it shifts by about half a deviation as the model learns. */
const LATER_DEVIATIONS = 1;
/** A confirmation counts for this many intervals: the peers need not look at the same moment, but at about the same model. */
const FRESH_INTERVALS = 1;
/** And for this many once somebody stops on the strength of it, so that all who see the same words stop together. */
const STOPPING_INTERVALS = 2;
/**
 * A peer that has stopped so often for a target that its last state did not hold trains on to a limit: each time it goes on
 * under another origin, of which others take only so many.
 */
const MAX_MISSES = 8;

/**
 * When this peer evaluates, and when the swarm has converged. At fixed intervals of swarm samples, each peer at its
 * own place in the interval unless they are in step, on the stand-in samples; where those reach the target the whole
 * test set confirms. The swarm has converged when more than half of its peers have confirmed of late (docs/algorithm.md, The target). Then they stop, and
 * judge what they would ship: the run is over where more than half of them find that it holds the target.
 */
export class EvaluationPlan {
  readonly #config: SwarmConfig;
  /** The merit at which peers stop: that of the target, and what their files may lose afterwards. */
  readonly #enough: number;
  readonly #isInStep: boolean;
  #nextSamples: number;
  #lastSamples = 0;
  /** Standard deviation of the stand-in samples' score at the target. */
  readonly #deviation: number;
  /** How much better the whole test set may score. */
  #wholeOverStandIn: number;
  /** Swarm samples at which the whole test set last confirmed the target; null before. */
  confirmedAtSamples: number | null = null;
  #misses = 0;

  /** @param isInStep whether peers wait for each other after every round */
  constructor(config: SwarmConfig, isInStep: boolean) {
    this.#isInStep = isInStep;
    this.#config = config;
    this.#enough = merit(config.target.value, config.target.metric) + config.targetMargin;
    this.#nextSamples = config.evaluation.everySamples;
    this.#deviation = deviationOfOne(config.target) / Math.sqrt(config.evaluation.samples);
    this.#wholeOverStandIn = FIRST_DEVIATIONS * this.#deviation;
  }

  /** Gives this peer its place in the interval: the same for all where they would wait for it. */
  begin(shard: number): void {
    const { evaluation, peers } = this.#config;
    if (this.#isInStep) return;
    this.#nextSamples = (evaluation.everySamples * (shard + 1)) / peers;
  }

  isDue(swarmSamples: number, members: Members): boolean {
    if (swarmSamples >= this.#nextSamples) return true;
    const eager = swarmSamples - this.#lastSamples >= EAGER_SHARE * this.#config.evaluation.everySamples;
    if (!eager || this.#counts(this.confirmedAtSamples, swarmSamples, FRESH_INTERVALS)) return false;
    return some(members.all(), (member) => this.#confirms(member, swarmSamples, FRESH_INTERVALS));
  }

  /**
   * Runs one evaluation, and one on the whole set where that may reach the target. The stand-in samples are always the
   * same, so they err to the same side: once both were seen their difference tells what to expect.
   */
  async evaluate(
    swarmSamples: number,
    score: (scope: EvaluationScope) => Promise<ReplicaScores>,
  ): Promise<readonly ReplicaScores[]> {
    const { target, evaluation } = this.#config;
    this.#lastSamples = swarmSamples;
    const missed = Math.max(0, Math.floor((swarmSamples - this.#nextSamples) / evaluation.everySamples) + 1);
    this.#nextSamples += missed * evaluation.everySamples;
    const standIn = await score('stand-in');
    const meritOf = (scores: Scores) => merit(scores[target.metric] ?? Number.NaN, target.metric);
    const mayReach = meritOf(standIn) + this.#wholeOverStandIn >= this.#enough;
    if (this.#misses >= MAX_MISSES || !mayReach) return [standIn];
    const whole = await score('whole');
    // The target is ruled out.
    if (!whole.whole) return [{ ...standIn, tookMs: standIn.tookMs + whole.tookMs }];
    this.#wholeOverStandIn = meritOf(whole) - meritOf(standIn) + LATER_DEVIATIONS * this.#deviation;
    if (this.#holds(whole) && meritOf(whole) >= this.#enough) this.confirmedAtSamples = swarmSamples;
    return [standIn, whole];
  }

  /**
   * Takes in the scores of what this peer would ship, the last updates included, and tells whether they hold the target.
   * Where not, an earlier confirmation is void.
   */
  judge(scores: ReplicaScores, swarmSamples: number): boolean {
    const holds = this.#holds(scores);
    this.confirmedAtSamples = holds ? swarmSamples : null;
    if (!holds) this.#misses++;
    return holds;
  }

  /**
   * Whether the median peer has judged that what it ships holds the target; null while those who have yet to judge may
   * decide it: whoever is finishing, or sees the same confirmations and will. Whoever has left with the same updates has
   * judged.
   * @param applied digest of the updates applied here
   */
  verdict(members: Members, applied: string, swarmSamples: number): boolean | null {
    let holding = this.confirmedAtSamples === null ? 0 : 1;
    let missing = 1 - holding;
    let open = 0;
    for (const member of members.all()) {
      const { live, status } = member;
      if (live) {
        const isOpen = status?.state === 'finishing' || this.#confirms(member, swarmSamples, STOPPING_INTERVALS);
        if (!isOpen) missing++;
        else if (!members.isQuiet(member)) open++;
      } else if (status?.state === 'left' && status.applied?.digest === applied) {
        if (status.confirmedAtSamples === null) missing++;
        else holding++;
      }
    }
    if (holding > missing + open) return true;
    return holding + open <= missing ? false : null;
  }

  /** Whether the median peer has confirmed the target. The word of one that has left in order still stands. */
  converged(members: Members, swarmSamples: number): boolean {
    const isStopping = ({ status }: Member) =>
      status !== null &&
      status.confirmedAtSamples !== null &&
      (status.state === 'finishing' || status.state === 'left');
    const intervals = some(members.all(), isStopping) ? STOPPING_INTERVALS : FRESH_INTERVALS;
    let confirming = 0;
    let without = 0;
    for (const member of members.all()) {
      if (this.#confirms(member, swarmSamples, intervals)) confirming++;
      else if (member.live) without++;
    }
    const own = this.#counts(this.confirmedAtSamples, swarmSamples, intervals) ? 1 : 0;
    return own + confirming > 1 - own + without;
  }

  #holds(scores: ReplicaScores): boolean {
    const { target } = this.#config;
    return reaches(scores, target) && (target.replicaBytes === null || scores.replicaBytes! <= target.replicaBytes);
  }

  #confirms({ live, status }: Member, swarmSamples: number, intervals: number): boolean {
    const speaks = live || status?.state === 'left';
    return speaks && this.#counts(status?.confirmedAtSamples ?? null, swarmSamples, intervals);
  }

  #counts(confirmedAtSamples: number | null, swarmSamples: number, intervals: number): boolean {
    if (confirmedAtSamples === null) return false;
    // Of the future, too: a vote for good would be one that its peer never has to confirm.
    return Math.abs(swarmSamples - confirmedAtSamples) <= intervals * this.#config.evaluation.everySamples;
  }
}

/**
 * Of the score of one sample, where their mean is at the goal. A share is the mean of yes and no. A loss, or an error in units,
 * spreads about as widely as it is large.
 */
function deviationOfOne({ metric, value }: Goal): number {
  const ofShare = Math.sqrt(Math.max(0, value * (1 - value)));
  return metric === 'accuracy' ? ofShare : Math.max(value, ofShare);
}

function some(members: Iterable<Member>, test: (member: Member) => boolean): boolean {
  for (const member of members) if (test(member)) return true;
  return false;
}
