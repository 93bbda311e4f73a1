/**
 * The planner's cost model: how many steps a plan needs to reach a result, and how long each step takes. See README.md.
 */
import { type PlanningConditions, type RoundPlan, type StreamCosts, streamCodingCost } from './round-plan.ts';

/** The number of peers in the benchmarks to which the cost model was fitted. */
export const MEASURED_PEERS = 4;
/** A pass of this many steps doubles the number of steps that a swarm needs. */
const DOUBLING_PASS = 50;
/**
 * The number of steps that a swarm needs doubles if the bits per entry fall to `DOUBLING_RATE * sqrt(steps per pass)`.
 */
const DOUBLING_RATE = 0.025;
/**
 * The best pass length in steps. In a shorter pass, the weight change has a very low rank. Too much of the change then
 * counts as dominant, and is averaged instead of summed.
 */
const BEST_PASS = 8;
/** A sidecar that is busy for more than this fraction of the time falls behind. */
const MAX_BUSY_SHARE = 0.75;
/**
 * The fixed overhead of a round's calls in the client and the sidecar. It is expressed as the number of parameters that
 * would take as long to sync.
 */
export const CALL_PARAMETERS = 2 ** 19;
/**
 * The fraction of a sidecar's work that stays on its main thread. The rest runs on the thread pool, in jobs of
 * `JOB_PARAMETERS` parameters.
 */
const SERIAL_SHARE = 0.2;
const JOB_PARAMETERS = 2 ** 20;
/** The approximate total time of `join` and `finish`, for a small model on a fast link. */
export const JOIN_AND_FINISH_MS = 3_000;

export const NO_COSTS: StreamCosts = { copyMs: 0, encodingMs: 0 };

/**
 * When a client streams its model in partitions:
 * - `auto`: whenever the peer is not alone.
 * - `slow-link`: like `auto`, but only if the link cannot carry a nearly dense update after every step.
 * - `pinned`: always, with a fixed short pass that does not depend on the model or the machine. The clients' tests use
 *   this.
 */
export type Streaming = 'never' | 'slow-link' | 'auto' | 'always' | 'pinned';

export interface StreamConditions extends PlanningConditions {
  readonly streaming: Streaming;
  /** The steps that each peer has taken so far. */
  readonly takenSteps: number;
  /** The length of the whole run in steps per peer, if known. */
  readonly maxSteps?: number | null | undefined;
  /** The link's bandwidth ignoring queues, or infinity until it is measured. Defaults to `link.bytesPerMs`. */
  readonly measuredBytesPerMs?: number;
  /**
   * A round is not lengthened beyond this duration merely to amortize its headers. Set only during the slow start of
   * `GossipWindow`.
   */
  readonly probingRoundMs?: number | undefined;
  /** Whether most of the change in the weights is in sparse tables, such as embeddings. */
  readonly trainsTables?: boolean;
  /**
   * The mean `loopWorkOf` of the rounds in which `fixedMs` was measured. It is used to scale `fixedMs` to other plans.
   * If unset, each pause of the loop is assumed to take `fixedMs`.
   */
  readonly loopWork?: number | undefined;
}

/** Returns a plan's estimated training time, relative to exact updates that arrive at once and cost nothing. */
export function relativeTime(plan: RoundPlan, conditions: StreamConditions): number {
  const { loopMs, sidecarMs } = overheadPerStep(plan, conditions);
  // Add each step's share of `JOIN_AND_FINISH_MS`. Joining and finishing take up most of a run of a few seconds, so
  // cheaper syncs would gain little in such a run.
  const stepMs = conditions.stepMs + JOIN_AND_FINISH_MS / (2 * horizonOf(conditions));
  return relativeSteps(plan, conditions) * (1 + (loopMs + sidecarMs) / stepMs) ** (1 / sensitivityOf(conditions));
}

/**
 * Returns the horizon, which is half of the run's steps. If `maxSteps` is unknown, the run is assumed to be about
 * halfway done.
 */
export function horizonOf({ takenSteps, maxSteps }: StreamConditions): number {
  return maxSteps ? maxSteps / 2 : DOUBLING_PASS / 4 + takenSteps;
}

/**
 * Returns the factor by which each bottleneck lengthens the run. The baseline is `free`, the plan that would be best if
 * syncs took no time.
 */
export function slowdownsOf(plan: RoundPlan, free: RoundPlan, conditions: StreamConditions): RoundPlan['slowdowns'] {
  const { isAccelerated, maxSteps } = conditions;
  const stepMs = Math.max(conditions.stepMs, Number.EPSILON);
  const [paid, avoided] = [overheadPerStep(plan, conditions), overheadPerStep(free, conditions)];
  const steps = relativeSteps(plan, conditions) / relativeSteps(free, conditions);
  const syncs = steps ** sensitivityOf(conditions) * (1 + (paid.loopMs + paid.sidecarMs) / stepMs);
  const isDevice = isAccelerated && avoided.loopMs > avoided.sidecarMs;
  const shortRun = maxSteps ? 1 + JOIN_AND_FINISH_MS / (maxSteps * stepMs) + BEST_PASS / maxSteps : 1;
  return { sidecar: isDevice ? 1 : syncs, device: isDevice ? syncs : 1, 'short run': shortRun };
}

/**
 * Returns the sync work that the loop itself does per round, in parameters. Each call counts as `CALL_PARAMETERS`. The
 * loop's pauses are proportional to this work.
 */
export function loopWorkOf({ steps, passRounds, collectSteps = steps }: RoundPlan, parameters: number): number {
  return (CALL_PARAMETERS * steps) / collectSteps + parameters / passRounds;
}

/**
 * Returns the sidecar's time for a pass, including decoding the other peers' updates. Assumes that all peers choose the
 * same rate, and that receiving an entry takes as long as sending one.
 */
export function sidecarPassMs(
  { rate, passRounds }: RoundPlan,
  conditions: Pick<PlanningConditions, 'parameters' | 'receivers' | 'streamCosts'>,
): number {
  const { parameters, receivers, streamCosts: { copyMs, encodingMs, threads = 0 } = NO_COSTS } = conditions;
  const cost = streamCodingCost(rate * passRounds);
  const workMs = copyMs + encodingMs * (cost + receivers * (cost - streamCodingCost(0)));
  return workMs * passRounds * roundShare(parameters, 1 / passRounds, threads);
}

/** Returns the time to sync a `share` of the model, relative to syncing the whole model on one thread. */
export function roundShare(parameters: number, share: number, threads: number): number {
  const busy = Math.max(1, Math.min(threads, (share * parameters) / JOB_PARAMETERS));
  return share * (SERIAL_SHARE + (1 - SERIAL_SHARE) / busy) + CALL_PARAMETERS / parameters;
}

/**
 * Returns `max(1, receivers / 3)`: how many times as many updates a peer receives as in a swarm of four. Each update
 * may be smaller by this factor.
 */
export function sendersFactorOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.max(1, receivers / (MEASURED_PEERS - 1));
}

/**
 * Returns the exponent `e` in `speed-up = (speed-up of four peers) ** e`. It is below 1 for two or three peers, and 1
 * otherwise. Such a small swarm has less speed-up to lose, so a poor plan affects it less.
 */
export function sensitivityOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.min(1, Math.log(1 + receivers) / Math.log(MEASURED_PEERS)) || 1;
}

/** Returns the number of steps that a swarm needs with a plan, relative to a swarm with exact and immediate updates. */
function relativeSteps(plan: RoundPlan, conditions: StreamConditions): number {
  const { takenSteps, receivers, streaming } = conditions;
  const { steps, rate, passRounds, waits, collectSteps = steps } = plan;
  // `age` is the number of steps until other peers use a change. The change waits until its partition is synced, then
  // crosses the link, and then waits until the receiver applies it.
  const age = steps * passRounds + (waits ? 0 : (steps + collectSteps) / 2);
  // If the peer is alone, penalize only the fraction of its steps that is not synced yet. Its syncs serve only
  // checkpoints and peers that join later, and both miss the last `age` steps.
  if (receivers === 0) return 1 + age / (1 + takenSteps);
  // Penalize `age` more in a short run, where one long pass would be a large part of the training.
  const urgency = 1 / horizonOf(conditions);
  // `shortfall` is the number of steps by which the pass is shorter than the best pass. It is 0 if the model is never
  // streamed, because the loop then receives updates only when it syncs.
  const shortfall = streaming === 'never' ? 0 : Math.max(0, BEST_PASS - steps * passRounds);
  const sparsity = (DOUBLING_RATE * Math.sqrt(steps * passRounds)) / (rate * passRounds * sendersFactorOf(conditions));
  // The more peers learn the same thing before they see each other's updates, the further their sum overshoots.
  const overshoot = Math.sqrt(Math.max(1, (receivers + 1) / MEASURED_PEERS));
  return 1 + overshoot * (1 / DOUBLING_PASS + urgency) * (age + 2 * shortfall) + sparsity;
}

/** Returns the time that syncs add to each step, split into the loop's own work and delays due to the sidecar. */
function overheadPerStep(plan: RoundPlan, conditions: StreamConditions): { loopMs: number; sidecarMs: number } {
  const { parameters, stepMs, fixedMs, loopWork, streamCosts = NO_COSTS, isAccelerated } = conditions;
  const { steps, passRounds, collectSteps = steps } = plan;
  const loopMs = fixedMs * (loopWork ? loopWorkOf(plan, parameters) / loopWork / steps : 1 / collectSteps);
  const busyMs = sidecarPassMs(plan, conditions) / (steps * passRounds);
  // A sync of the whole model blocks the loop, so all of the sidecar's time counts.
  if (passRounds === 1) return { loopMs, sidecarMs: busyMs };
  // A streamed sync runs in the background, but still slows a loop on the CPU, which shares its cores with the sidecar.
  if (!isAccelerated) return { loopMs, sidecarMs: Math.max(busyMs * (streamCosts.cpuShare ?? 1), busyMs - stepMs) };
  return { loopMs, sidecarMs: Math.max(0, busyMs / MAX_BUSY_SHARE - stepMs - loopMs) };
}
