import { MAX_RATE, MAX_SPARSE_RATE, MIN_DENSE_RATE } from '../../src/codecs/rate-encoder.ts';
import {
  FEW_STEPS,
  linkRate,
  MAX_ROUND_MS,
  MAX_STEPS,
  ROUND_OVERHEAD_BYTES,
  type RoundPlan,
  WAITING_SHARE,
} from './round-plan.ts';
import {
  CALL_PARAMETERS,
  horizonOf,
  NO_COSTS,
  relativeTime,
  type StreamConditions,
  sendersFactorOf,
  slowdownsOf,
} from './time-to-result.ts';

/** The candidate numbers of partitions in a streamed pass. */
const PARTITION_COUNTS = [2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64];
/** The most bits per entry of a streamed partition. Only a sync of the whole model uses a dense codec. */
export const MAX_STREAMED_RATE = 2;
const SPARSE_RATES = [MAX_STREAMED_RATE, 1.25, 0.8, 0.5, 0.3, 0.2, 0.125];
/**
 * The bits per entry are at least `LEAST_PASS_RATE * sqrt(steps per pass)`, if the link and the caps allow it. The
 * minimum grows because the weights change more in a longer pass.
 */
const LEAST_PASS_RATE = 0.05;
/**
 * The minimum bits per entry, if the link allows it, for non-IID shards and short runs. In these cases, changes must be
 * published promptly. At this rate, little of a change stays in the residual.
 */
const PROMPT_RATE = 1.25;
const SHORT_RUN_STEPS = 100;
/**
 * Caps the bits per entry at `max(each, total / receivers) * max(1, steps per pass / steps)`. The first factor falls
 * with the swarm's size, because a large swarm learns better from sparser updates. The second factor grows with the
 * pass length, because the weights change more in a longer pass.
 */
const RECEIVED_RATE = { total: 6, each: 0.4, steps: 16 };
/** The fewest partitions of a model that is always streamed. */
const MIN_STREAMED_PARTITIONS = 8;
/**
 * The maximum number of parameters in a partition. Only models of more than 2^33 parameters exceed it. It bounds the
 * loop's memory, which holds one partition as float32, or two on a GPU.
 */
const MAX_PARTITION = 2 ** 27;
/**
 * A streamed round gets more steps until its update has this many bytes, to amortize the headers. A large swarm divides
 * this threshold by `sendersFactorOf`, because short passes matter more there.
 */
const LEAST_BYTES = 9 * ROUND_OVERHEAD_BYTES;
/**
 * The maximum of `latency / round duration`, for whole-model syncs and for streamed syncs. With more rounds in flight,
 * the peer would soon have to skip updates.
 */
const WHOLE_ROUNDS_IN_FLIGHT = 2;
const STREAMED_ROUNDS_IN_FLIGHT = 8;
/**
 * A latency above this value suggests a very slow link. A dense update would congest such a link before its bandwidth
 * has been measured.
 */
const SLOW_LATENCY_MS = 250;
/**
 * The planner changes the steps per round or the number of partitions only if that speeds up the run by this factor,
 * because repartitioning the model disturbs the order of the syncs.
 */
const HYSTERESIS = 1.01;
/**
 * On a CPU, the planner may lengthen a pass to `max(steps, share * horizon)` steps to reduce the cost of syncs. The
 * limit ensures that a short run still has several passes. See `horizonOf`.
 */
const LONGEST_PASS = { steps: 32, share: 1 / 8 };
/**
 * Slowdowns are computed as if at least this many steps had been taken. The early plans of a run of unknown length are
 * temporary, so their slowdowns would mislead.
 */
const SETTLED_STEPS = 200;

/**
 * Returns the plan with the lowest estimated training time. It chooses the steps per round, the number of partitions
 * and the bits per entry. See README.md.
 */
export function planStream(conditions: StreamConditions, last: RoundPlan | null = null): RoundPlan {
  if (conditions.streaming === 'pinned') return pinnedPlan(conditions);
  if (conditions.streaming === 'slow-link')
    return planStream({ ...conditions, streaming: isSlow(conditions) ? 'auto' : 'never' }, last);
  const { plan, free } = plansFor(conditions, last);
  const settled = { ...conditions, takenSteps: Math.max(SETTLED_STEPS, conditions.takenSteps) };
  const isEarly = !conditions.maxSteps && conditions.takenSteps < SETTLED_STEPS && plan.passRounds > 1;
  const later = isEarly ? plansFor(settled, null) : { plan, free };
  return {
    ...plan,
    rate: Math.min(plan.rate, (8 * conditions.link.maxRoundBytes) / conditions.parameters),
    // The cost model was fitted to streamed runs, so it predicts no slowdowns for other runs.
    slowdowns: conditions.streaming === 'never' ? undefined : slowdownsOf(later.plan, later.free, settled),
  };
}

/** Whether the link or the budget rules out a nearly dense update after every step. */
function isSlow(conditions: StreamConditions): boolean {
  const { link, measuredBytesPerMs: bytesPerMs = link.bytesPerMs } = conditions;
  if (link.latencyMs > Math.max(SLOW_LATENCY_MS, WHOLE_ROUNDS_IN_FLIGHT * conditions.stepMs)) return true;
  return linkRate(1, { ...conditions, link: { ...link, bytesPerMs } }) < MAX_SPARSE_RATE;
}

function pinnedPlan({ receivers, maxRate = MAX_RATE }: StreamConditions): RoundPlan {
  const passRounds = MIN_STREAMED_PARTITIONS;
  const rate = (receivers === 0 ? maxRate : MAX_STREAMED_RATE) / passRounds;
  return { steps: 1, rate, waits: false, passRounds, collectSteps: 1 };
}

/** Returns the best `plan`, and `free`, the plan that would be best if syncs took no time. */
function plansFor(conditions: StreamConditions, last: RoundPlan | null): { plan: RoundPlan; free: RoundPlan } {
  const costless = { ...conditions, fixedMs: 0, streamCosts: NO_COSTS };
  const free = fastestOf(candidates(costless), costless, last);
  const choices = candidates(conditions).filter(
    (plan) => hasSamePass(plan, free) || mayReplace(plan, free, conditions),
  );
  return { plan: fastestOf(choices, conditions, last), free };
}

/**
 * Whether the planner may use these `steps` and `passRounds` instead of those of `free`, to reduce the cost of syncs.
 * `free` is the plan that would be best if syncs took no time.
 */
function mayReplace({ steps, passRounds }: RoundPlan, free: RoundPlan, conditions: StreamConditions): boolean {
  // With non-IID shards, allow only a whole-model round of at most `FEW_STEPS`. Sync costs must not change a streamed
  // pass, because a peer with shorter passes than the others pulls the model toward its own data.
  if (conditions.isSkewed) return passRounds === 1 && steps <= FEW_STEPS;
  if (passRounds === 1) return true;
  // On a GPU, allow more steps per round than `free` has only if the partitions are already close to the smallest size.
  // A larger partition needs new buffers, and allocating them stalls training.
  const finest = Math.min(PARTITION_COUNTS.at(-1)!, conditions.parameters / (2 * CALL_PARAMETERS));
  if (conditions.isAccelerated) return steps <= free.steps || 2 * passRounds > finest;
  const longest = Math.max(LONGEST_PASS.steps, LONGEST_PASS.share * horizonOf(conditions));
  return steps * passRounds <= Math.max(longest, free.steps * free.passRounds);
}

function hasSamePass(plan: RoundPlan, other: RoundPlan | null): boolean {
  return plan.steps === other?.steps && plan.passRounds === other.passRounds;
}

function fastestOf(plans: readonly RoundPlan[], conditions: StreamConditions, last: RoundPlan | null): RoundPlan {
  let best: { plan: RoundPlan; time: number } | null = null;
  for (const plan of plans) {
    const time = relativeTime(plan, conditions) / (hasSamePass(plan, last) ? HYSTERESIS : 1);
    if (best === null || time < best.time) best = { plan, time };
  }
  return best!.plan;
}

function candidates(conditions: StreamConditions): RoundPlan[] {
  const { parameters, link, stepMs, fixedMs, mayWait, probingRoundMs = Number.POSITIVE_INFINITY } = conditions;
  const counts = partitionCounts(conditions);
  const worthwhileBytes = Math.max(ROUND_OVERHEAD_BYTES, LEAST_BYTES / sendersFactorOf(conditions));
  const leastBytes = Math.min(worthwhileBytes, parameters / MIN_STREAMED_PARTITIONS / 8);
  const plans: RoundPlan[] = [];
  let most = 1;
  while (most < MAX_STEPS && 2 * most * stepMs <= MAX_ROUND_MS) most *= 2;
  for (let steps = 1; steps <= most; steps *= 2) {
    const allowed = linkRate(steps, conditions);
    const isProbing = 2 * steps * stepMs > probingRoundMs;
    for (const passRounds of counts) {
      const isWhole = passRounds === 1;
      if (!isWhole && !isProbing && steps < most && (allowed * parameters) / 8 < leastBytes) continue;
      if (
        steps < most &&
        link.latencyMs > (isWhole ? WHOLE_ROUNDS_IN_FLIGHT : STREAMED_ROUNDS_IN_FLIGHT) * steps * stepMs
      )
        continue;
      for (const entryRate of entryRates(allowed * passRounds, isWhole, steps * passRounds, conditions)) {
        const rate = entryRate / passRounds;
        const deliveryMs = link.latencyMs + (rate * parameters) / 8 / link.bytesPerMs;
        const waits = mayWait && isWhole && deliveryMs <= WAITING_SHARE * steps * stepMs;
        // A streaming loop applies received updates after every step (`collectSteps` is 1), because its round may have
        // many steps merely to amortize the headers. If collecting costs time, also consider collecting once per round.
        plans.push({ steps, rate, waits, passRounds, collectSteps: isWhole ? steps : 1 });
        if (!isWhole && steps > 1 && fixedMs > 0 && !conditions.isSkewed)
          plans.push({ steps, rate, waits, passRounds, collectSteps: steps });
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

/** Returns the candidate bits per entry of a partition, highest first. */
function entryRates(allowed: number, isWhole: boolean, passSteps: number, conditions: StreamConditions): number[] {
  const { receivers, takenSteps, maxSteps, isSkewed, maxRate = MAX_RATE } = conditions;
  // A peer that is alone publishes at the highest rate to keep its residual empty. A peer that joins then finds all of
  // the training so far in the shared sum.
  if (receivers === 0) return [maxRate];
  const cap =
    Math.max(RECEIVED_RATE.each, RECEIVED_RATE.total / receivers) * Math.max(1, passSteps / RECEIVED_RATE.steps);
  const useful = isWhole || isSkewed ? allowed : cap;
  const highest = isWhole && allowed >= MIN_DENSE_RATE ? allowed : Math.min(allowed, useful, MAX_STREAMED_RATE);
  const isShort = (maxSteps ?? 2 * takenSteps) <= SHORT_RUN_STEPS;
  const isPrompt = isSkewed || isShort;
  // Divide the candidate rates by `senders`. A sidecar decodes the updates of all senders, so a large swarm needs
  // sparser updates to keep its passes short.
  const senders = isWhole || isPrompt ? 1 : sendersFactorOf(conditions);
  const lowest = Math.max((LEAST_PASS_RATE * Math.sqrt(passSteps)) / senders, isPrompt ? PROMPT_RATE : 0);
  return [highest, ...SPARSE_RATES.map((rate) => rate / senders).filter((rate) => rate < highest && rate >= lowest)];
}
