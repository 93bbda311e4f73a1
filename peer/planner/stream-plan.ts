import { MAX_RATE, MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import {
  linkRate,
  MAX_ROUND_MS,
  MAX_STEPS,
  type PlanningConditions,
  planRound,
  type RoundPlan,
  relativeCodingCost,
} from './round-plan.ts';

/** With fewer bits per parameter and step, top-k over the whole model would spend most of them on positions. */
const WHOLE_MODEL_RATE = 0.125;
/** Peers agree most in their first steps, where dense rounds and short passes learn the most. */
const EARLY_STEPS = 100;
/** The fewest partitions of a model that is always streamed, and of any other. */
const MIN_PASS_ROUNDS = { always: 8, auto: 2 };
/**
 * Slow coding lowers the bits per entry, but not below this times the square root of the steps per pass. A longer pass
 * changes more entries, and needs more bits.
 */
const LEAST_PASS_RATE = 0.05;
/** A pass has this many rounds at 0.0005 bits per receiver, which is less than a swarm gains from. */
const MAX_PASS_ROUNDS = 64;
/** Rounds are lengthened until an update has this many bytes, so that it is not mostly headers. */
const LEAST_BYTES = 600;
/** The fraction of the time for which syncs may block the loop, and for which coding may run beside it. */
const PAUSE_SHARE = 0.1;
const CODING_SHARE = 0.5;

/** Whether a client syncs one partition per round. With `auto`, it does unless whole rounds of one step are affordable. */
export type Streaming = 'never' | 'auto' | 'always';

/** Chooses between whole and streamed rounds. See docs/algorithm.md. */
export class StreamChoice {
  readonly #streaming: Streaming;
  /** Streaming does not end after the early steps, because dense rounds would publish all that it has held back at once. */
  #isSettled = false;

  constructor(streaming: Streaming) {
    this.#streaming = streaming;
  }

  /** @param steps The steps that each peer has taken so far. */
  plan(conditions: PlanningConditions, steps: number): RoundPlan {
    const streaming = this.#streaming;
    if (streaming === 'never') return planRound(conditions);
    const minPassSteps = steps < EARLY_STEPS ? 0 : stablePassSteps(conditions.receivers + 1);
    if (streaming === 'always' || this.#isSettled)
      return planStream(conditions, MIN_PASS_ROUNDS[streaming], minPassSteps);
    const whole = planRound(conditions);
    if (conditions.receivers === 0) return whole;
    const isSlow = linkRate(whole.steps, conditions) / whole.steps < WHOLE_MODEL_RATE;
    this.#isSettled = steps >= EARLY_STEPS && (isSlow || whole.steps > 1);
    return isSlow || this.#isSettled ? planStream(conditions, MIN_PASS_ROUNDS.auto, minPassSteps) : whole;
  }
}

/** Plans a round that syncs and publishes one of at least `minPassRounds` partitions. */
function planStream(conditions: PlanningConditions, minPassRounds: number, minPassSteps: number): RoundPlan {
  const { parameters, receivers, link, stepMs } = conditions;
  // Non-IID shards need dense updates and short passes, whatever those cost, because only common entries cancel.
  const { fixedMs, denseCodingMs } = conditions.isSkewed ? { fixedMs: 0, denseCodingMs: 0 } : conditions;
  const leastBytes = Math.min(LEAST_BYTES, (MAX_SPARSE_RATE * parameters) / minPassRounds / 8);
  const isTooSmall = (steps: number) => (linkRate(steps, conditions) * parameters) / 8 < leastBytes;
  let steps = 1;
  while (steps < MAX_STEPS && fixedMs > PAUSE_SHARE * steps * stepMs) steps *= 2;
  const collectSteps = steps;
  while (steps < MAX_STEPS && isTooSmall(steps) && 2 * steps * stepMs <= MAX_ROUND_MS) steps *= 2;
  const allowed = linkRate(steps, conditions);
  const wanted = Math.round(Math.max(minPassSteps, passSteps(allowed / steps)) / steps);

  const codingShare = (rounds: number, rate: number) =>
    (denseCodingMs * relativeCodingCost(rate)) / (rounds * steps * stepMs);
  const rateAt = (rounds: number) => {
    // A peer that is alone keeps its residual empty, so that a joiner finds all its training in the shared sum.
    if (receivers === 0) return MAX_RATE;
    let rate = Math.min(MAX_SPARSE_RATE, allowed * rounds);
    const least = LEAST_PASS_RATE * Math.sqrt(rounds * steps);
    while (rate > least && codingShare(rounds, rate) > PAUSE_SHARE) rate *= 0.9;
    return rate;
  };
  let passRounds = Math.min(MAX_PASS_ROUNDS, Math.max(minPassRounds, wanted));
  while (passRounds < MAX_PASS_ROUNDS && codingShare(passRounds, rateAt(passRounds)) > CODING_SHARE) passRounds++;
  const rate = Math.min(rateAt(passRounds) / passRounds, (8 * link.maxRoundBytes) / parameters);
  return { steps, rate, waits: false, passRounds, collectSteps };
}

/**
 * Returns the fewest steps of a stable pass. In a shorter one, a peer's steps are taken back before those of the others
 * have arrived. The updates of more than four peers cover the model sooner.
 */
function stablePassSteps(peers: number): number {
  return Math.min(12, 24 / Math.sqrt(peers));
}

/**
 * Returns the steps that a pass should take at a rate in bits per parameter and step. Peers drift apart in a long pass,
 * and a short one has sparse updates, so both give way equally.
 */
function passSteps(rate: number): number {
  return Math.sqrt(2 / rate);
}
