import { MAX_RATE, MAX_SPARSE_RATE } from '../../src/codecs/rate-encoder.ts';
import {
  linkRate,
  MAX_ROUND_MS,
  MAX_STEPS,
  type PlanningConditions,
  planRound,
  type RoundPlan,
  relativeCodingCost,
  type StreamCosts,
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
/** The fraction of the time for which syncs may block the loop, and for which coding may compete with it for the processor. */
const PAUSE_SHARE = 0.1;
/** A sidecar that is busy for more than the first fraction of the time lowers the rate, and beyond the second lengthens the pass. */
const BUSY_SHARES = { rate: 0.5, pass: 0.75 };
/** A busy sidecar gains nothing from partitions smaller than this, because each sync also has a fixed cost. */
const LEAST_PARTITION = 2 ** 20;
/** The loop holds a partition as float32, on a GPU even two. Up to 2^33 parameters, none is larger than this. */
const MAX_PARTITION = 2 ** 27;
/** A sidecar counts as the limit if it makes a pass this many times as long as the link asks for. */
const LATE_PASS = 1.5;
const NO_COSTS: StreamCosts = { copyMs: 0, encodingMs: 0, receivingShare: 0 };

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

  /** Whether all further rounds are streamed. */
  get isFinal(): boolean {
    return this.#streaming === 'always' || this.#isSettled;
  }

  /** @param steps The steps that each peer has taken so far. */
  plan(conditions: PlanningConditions, steps: number): RoundPlan {
    const streaming = this.#streaming;
    if (streaming === 'never') return planRound(conditions);
    const minPassSteps = steps < EARLY_STEPS ? 0 : stablePassSteps(conditions.receivers + 1);
    const minPassRounds = Math.max(MIN_PASS_ROUNDS[streaming], Math.ceil(conditions.parameters / MAX_PARTITION));
    if (this.isFinal) return planStream(conditions, Math.min(MAX_PASS_ROUNDS, minPassRounds), minPassSteps);
    const whole = planRound(conditions);
    if (conditions.receivers === 0) return whole;
    const isSlow = linkRate(whole.steps, conditions) / whole.steps < WHOLE_MODEL_RATE;
    this.#isSettled = steps >= EARLY_STEPS && (isSlow || whole.steps > 1);
    return isSlow || this.#isSettled ? planStream(conditions, MIN_PASS_ROUNDS.auto, minPassSteps) : whole;
  }
}

/** Plans a round that syncs and publishes one of at least `minPassRounds` partitions. */
function planStream(conditions: PlanningConditions, minPassRounds: number, minPassSteps: number): RoundPlan {
  const { parameters, receivers, link, stepMs, isAccelerated = false } = conditions;
  // Non-IID shards need dense updates and short passes, whatever those cost, because only common entries cancel.
  const { fixedMs, streamCosts = NO_COSTS } = conditions.isSkewed ? { fixedMs: 0 } : conditions;
  const { copyMs, encodingMs, receivingShare } = streamCosts;
  const leastBytes = Math.min(LEAST_BYTES, (MAX_SPARSE_RATE * parameters) / minPassRounds / 8);
  const isTooSmall = (steps: number) => (linkRate(steps, conditions) * parameters) / 8 < leastBytes;
  const roundsAt = (steps: number) => {
    const wanted = Math.round(Math.max(minPassSteps, passSteps(linkRate(steps, conditions) / steps)) / steps);
    return Math.min(MAX_PASS_ROUNDS, Math.max(minPassRounds, wanted));
  };
  const codingMs = (rate: number) => passCodingMs(streamCosts, rate, receivers);
  const rateAt = (rounds: number, steps: number) => {
    // A peer that is alone keeps its residual empty, so that a joiner finds all its training in the shared sum.
    if (receivers === 0) return MAX_RATE;
    const pass = rounds * steps;
    const isTooCostly = (rate: number) =>
      copyMs + codingMs(rate) > BUSY_SHARES.rate * pass * stepMs ||
      (!isAccelerated && codingMs(rate) > PAUSE_SHARE * pass * stepMs);
    let rate = MAX_SPARSE_RATE;
    while (rate > LEAST_PASS_RATE * Math.sqrt(pass) && isTooCostly(rate)) rate *= 0.9;
    return Math.min(rate, linkRate(steps, conditions) * rounds);
  };
  // A peer cannot slow down what it receives, so that takes at most half of its time from the pass.
  const ownShare = Math.max(BUSY_SHARES.pass / 2, BUSY_SHARES.pass - receivingShare);
  const isTooBusy = (rounds: number, steps: number) =>
    copyMs + encodingMs * relativeCodingCost(rateAt(rounds, steps)) > ownShare * rounds * steps * stepMs;
  const mostRounds = (steps: number) =>
    Math.max(roundsAt(steps), Math.min(MAX_PASS_ROUNDS, Math.floor(parameters / LEAST_PARTITION)));

  let steps = 1;
  while (steps < MAX_STEPS && (fixedMs > PAUSE_SHARE * steps * stepMs || isTooBusy(mostRounds(steps), steps)))
    steps *= 2;
  const collectSteps = steps;
  while (steps < MAX_STEPS && isTooSmall(steps) && 2 * steps * stepMs <= MAX_ROUND_MS) steps *= 2;
  let passRounds = roundsAt(steps);
  while (passRounds < mostRounds(steps) && isTooBusy(passRounds, steps)) passRounds++;
  const isSidecarBound =
    passRounds * steps > LATE_PASS * roundsAt(1) && (passRounds > roundsAt(steps) || steps === collectSteps);
  const rate = Math.min(rateAt(passRounds, steps) / passRounds, (8 * link.maxRoundBytes) / parameters);
  const isRateReduced = rateAt(passRounds, steps) < Math.min(MAX_SPARSE_RATE, linkRate(steps, conditions) * passRounds);
  return { steps, rate, waits: false, passRounds, collectSteps, isRateReduced, isSidecarBound };
}

/**
 * Returns the time to encode a pass, and to receive those of the other peers. They are assumed to choose the same rate, and
 * receiving an entry to take as long as sending one.
 */
export function passCodingMs({ encodingMs }: StreamCosts, rate: number, senders: number): number {
  const cost = relativeCodingCost(rate);
  return encodingMs * (cost + (rate > MAX_SPARSE_RATE ? senders : senders * (cost - relativeCodingCost(0))));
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
