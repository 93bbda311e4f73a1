import { MAX_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import {
  FEW_STEPS,
  linkRate,
  MAX_ROUND_MS,
  MAX_STEPS,
  type PlanningConditions,
  ROUND_OVERHEAD_BYTES,
  type RoundPlan,
  type StreamCosts,
  streamCodingCost,
  WAITING_SHARE,
} from './round-plan.ts';

/** A pass of this many steps doubles the steps that a swarm needs, and so do this many bits per entry times the root of its steps. */
const DOUBLING_PASS = 50;
const DOUBLING_RATE = 0.025;
/** The change in a shorter pass has so low a rank that too much of it is averaged. */
const BEST_PASS = 8;
/** Non-IID shards learn more in longer passes, in which a smaller part of each change only undoes those of the others. */
const BEST_SKEWED_PASS = 12;
/** The choices for the partitions in a streamed pass, and for the bits per entry. Only the whole model gets a dense code. */
const PARTITION_COUNTS = [2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64];
const SPARSE_RATES = [2, 1.25, 0.8, 0.5, 0.3, 0.2, 0.125];
/** Slow coding lowers the rate, but not below this times the root of the steps per pass, since a long pass changes more. */
const LEAST_PASS_RATE = 0.05;
/** Updates of this many bits per entry leave little backlog. Non-IID shards need that, and so does a run that ends early. */
const PROMPT_RATE = 1.25;
const EARLY_STEPS = 50;
/** A large swarm learns more from sparser updates. The senders share `total` bits per entry, but get at least `each`. */
const RECEIVED_RATE = { total: 6, each: 0.4 };
/** The fewest partitions of a model that is always streamed. */
const MIN_STREAMED_PARTITIONS = 8;
/** The loop holds a partition as float32, on a GPU even two. Up to 2^33 parameters, none is larger than this. */
const MAX_PARTITION = 2 ** 27;
/** A streamed round is lengthened until its update has this many bytes, so that it is not mostly headers. */
const LEAST_BYTES = 9 * ROUND_OVERHEAD_BYTES;
/** The fraction of the time that the loop's own part in the syncs may take, unless the shards are non-IID. */
const PAUSE_SHARE = 0.1;
/** That share gives way so that a run has this many rounds, wherever it ends. With fewer, stale updates would not settle. */
const LEAST_ROUNDS = 6;
/** A sidecar that is busy for more than this fraction of the time falls behind. */
const MAX_BUSY_SHARE = 0.75;
/** Other partitions disturb the order of a pass, so a new plan has to be faster by this factor. */
const HYSTERESIS = 1.01;
/** A sidecar counts as the limit if a run takes this many times as long as it would with free syncs. */
const SIDECAR_BOUND = 1.5;
const NO_COSTS: StreamCosts = { copyMs: 0, encodingMs: 0 };

/** Whether a client splits its model into partitions. With `auto`, it does unless it is alone. */
export type Streaming = 'never' | 'auto' | 'always';

export interface StreamConditions extends PlanningConditions {
  readonly streaming: Streaming;
  /** The steps that each peer has taken so far. */
  readonly takenSteps: number;
}

/** Chooses the pass and the rate with which an own loop is expected to reach a result soonest. See README.md. */
export function planStream(conditions: StreamConditions, last: RoundPlan | null = null): RoundPlan {
  const costless = { ...conditions, fixedMs: 0, streamCosts: NO_COSTS };
  const free = fastestOf(candidates(costless), costless, last);
  const choices = candidates(conditions).filter((plan) => !conditions.isSkewed || suitsSkew(plan, free.plan));
  const { plan, time } = fastestOf(choices, conditions, last);
  return {
    ...plan,
    rate: Math.min(plan.rate, (8 * conditions.link.maxRoundBytes) / conditions.parameters),
    isRateReduced: plan.rate / plan.steps < free.plan.rate / free.plan.steps,
    isSidecarBound: conditions.streaming !== 'never' && time > SIDECAR_BOUND * free.time,
  };
}

/**
 * Returns the time to encode a pass, and to receive those of the other peers. They are assumed to choose the same rate, and
 * receiving an entry to take as long as sending one.
 */
export function passCodingMs({ encodingMs }: StreamCosts, rate: number, senders: number): number {
  const cost = streamCodingCost(rate);
  return encodingMs * (cost + senders * (cost - streamCodingCost(0)));
}

/** With non-IID shards, a peer with shorter passes pulls the model toward its own data, so its costs must hardly affect them. */
function suitsSkew(plan: RoundPlan, free: RoundPlan): boolean {
  return hasSamePass(plan, free) || (plan.passRounds === 1 && plan.steps <= FEW_STEPS);
}

function hasSamePass(plan: RoundPlan, other: RoundPlan | null): boolean {
  return plan.steps === other?.steps && plan.passRounds === other.passRounds;
}

function fastestOf(
  plans: readonly RoundPlan[],
  conditions: StreamConditions,
  last: RoundPlan | null,
): { plan: RoundPlan; time: number } {
  let best: { plan: RoundPlan; time: number } | null = null;
  for (const plan of plans) {
    const time =
      (relativeSteps(plan, conditions) * relativeStepTime(plan, conditions)) /
      (hasSamePass(plan, last) ? HYSTERESIS : 1);
    if (best === null || time < best.time) best = { plan, time };
  }
  return best!;
}

function candidates(conditions: StreamConditions): RoundPlan[] {
  const { parameters, link, stepMs, fixedMs, mayWait } = conditions;
  const counts = partitionCounts(conditions);
  const plans: RoundPlan[] = [];
  let fewest = 1;
  while (
    2 * fewest <= Math.min(MAX_STEPS, conditions.takenSteps / LEAST_ROUNDS) &&
    !conditions.isSkewed &&
    fixedMs > PAUSE_SHARE * fewest * stepMs
  )
    fewest *= 2;
  let most = fewest;
  while (most < MAX_STEPS && 2 * most * stepMs <= MAX_ROUND_MS) most *= 2;
  for (let steps = fewest; steps <= most; steps *= 2) {
    const allowed = linkRate(steps, conditions);
    for (const passRounds of counts) {
      const isWhole = passRounds === 1;
      const leastBytes = Math.min(LEAST_BYTES, parameters / MIN_STREAMED_PARTITIONS / 8);
      if (!isWhole && steps < most && (allowed * parameters) / 8 < leastBytes) continue;
      // A round over the whole model is skipped if more than two are in flight.
      if (isWhole && steps < most && link.latencyMs > 2 * steps * stepMs) continue;
      for (const entryRate of entryRates(allowed * passRounds, isWhole, steps * passRounds, conditions)) {
        const rate = entryRate / passRounds;
        const deliveryMs = link.latencyMs + (rate * parameters) / 8 / link.bytesPerMs;
        const waits = mayWait && isWhole && deliveryMs <= WAITING_SHARE * steps * stepMs;
        // A streamed round may be long only to save headers. The loop then adds the received updates in between.
        plans.push({ steps, rate, waits, passRounds, collectSteps: isWhole ? steps : fewest });
      }
    }
  }
  return plans;
}

function partitionCounts({ streaming, parameters, receivers }: StreamConditions): number[] {
  if (streaming !== 'always') return streaming === 'never' || receivers === 0 ? [1] : PARTITION_COUNTS;
  const fewest = Math.min(PARTITION_COUNTS.at(-1)!, Math.max(MIN_STREAMED_PARTITIONS, parameters / MAX_PARTITION));
  return PARTITION_COUNTS.filter((count) => count >= fewest);
}

/** Returns the choices for the bits per entry of a partition. */
function entryRates(
  allowed: number,
  isWhole: boolean,
  passSteps: number,
  { receivers, takenSteps, isSkewed, maxRate = MAX_RATE }: StreamConditions,
): number[] {
  // A peer that is alone keeps its residual empty, so that a joiner finds all its training in the shared sum.
  if (receivers === 0) return [maxRate];
  const useful = isWhole || isSkewed ? allowed : Math.max(RECEIVED_RATE.each, RECEIVED_RATE.total / receivers);
  const highest = isWhole && allowed >= MIN_DENSE_RATE ? allowed : Math.min(allowed, useful, SPARSE_RATES[0]!);
  const prompt = PROMPT_RATE * (isSkewed ? 1 : Math.min(1, EARLY_STEPS / takenSteps));
  const lowest = Math.max(LEAST_PASS_RATE * Math.sqrt(passSteps), prompt);
  return [highest, ...SPARSE_RATES.filter((rate) => rate < highest && rate >= lowest)];
}

/** Returns the steps that a swarm needs with a plan, relative to one with exact and immediate updates. */
function relativeSteps(plan: RoundPlan, { takenSteps, receivers, isSkewed, streaming }: StreamConditions): number {
  const { steps, rate, passRounds, waits, collectSteps = steps } = plan;
  // A change waits for its partition's turn, for the link, and for the receiver to collect it.
  const age = steps * passRounds + (waits ? 0 : (steps + collectSteps) / 2);
  // A lone peer syncs only for its checkpoints and for a joiner, which lack this fraction of its training.
  if (receivers === 0) return 1 + age / (1 + takenSteps);
  // The run may be a short one, which a long pass would mostly miss.
  const urgency = 1 / (DOUBLING_PASS / 4 + takenSteps);
  // A model that is never split gets the updates of the others only when it syncs.
  const shortfall =
    streaming === 'never' ? 0 : Math.max(0, (isSkewed ? BEST_SKEWED_PASS : BEST_PASS) - steps * passRounds);
  const sparsity = (DOUBLING_RATE * Math.sqrt(steps * passRounds)) / (rate * passRounds);
  return 1 + (1 / DOUBLING_PASS + urgency) * (age + 2 * shortfall) + sparsity;
}

/** Returns the time of a step with a plan, relative to one without syncs. */
function relativeStepTime({ steps, rate, passRounds }: RoundPlan, conditions: StreamConditions): number {
  const { receivers, stepMs, fixedMs, streamCosts = NO_COSTS, isAccelerated = false } = conditions;
  const computeMs = passRounds * steps * Math.max(stepMs, Number.EPSILON);
  const sidecarMs = streamCosts.copyMs + passCodingMs(streamCosts, rate * passRounds, receivers);
  const loopMs = computeMs + passRounds * fixedMs;
  // A sync of the whole model blocks the loop, and a loop on the CPU shares its cores with the sidecar.
  const overlaps = isAccelerated && passRounds > 1;
  return (overlaps ? Math.max(loopMs, sidecarMs / MAX_BUSY_SHARE) : loopMs + sidecarMs) / computeMs;
}
