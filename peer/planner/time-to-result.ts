/** The planner's cost model: how many steps a plan needs to reach a result, and how long each takes. See README.md. */
import { type PlanningConditions, type RoundPlan, type StreamCosts, streamCodingCost } from './round-plan.ts';

/** The number of peers in the benchmarks to which the cost model was fitted. */
export const MEASURED_PEERS = 4;
/** A pass of this many steps doubles the number of steps that a swarm needs. */
const DOUBLING_PASS = 50;
/** The steps needed also double when the bits per entry fall to this value times `sqrt(steps per pass)`. */
const DOUBLING_RATE = 0.025;
/** The best pass length in steps. In a shorter pass, the change has such low rank that too much of it is averaged. */
const BEST_PASS = 8;
/** The best pass length for non-IID shards. In a longer pass, less of a peer's change merely undoes the others'. */
const BEST_SKEWED_PASS = 12;
/** A sidecar that is busy for more than this fraction of the time falls behind. */
const MAX_BUSY_SHARE = 0.75;
/** The fixed overhead of a round's calls, in the client and in the sidecar, as an equivalent number of parameters. */
export const CALL_PARAMETERS = 2 ** 19;
/** The fraction of a sidecar's work that stays on its main thread. The rest runs in jobs of `JOB_PARAMETERS`. */
const SERIAL_SHARE = 0.2;
const JOB_PARAMETERS = 2 ** 20;
/** The approximate total time of `join` and `finish`, for a small model on a fast link. */
export const JOIN_AND_FINISH_MS = 3_000;

export const NO_COSTS: StreamCosts = { copyMs: 0, encodingMs: 0 };

/**
 * When a client streams its model in partitions:
 * - `auto`: unless the peer is alone.
 * - `slow-link`: like `auto` if the link cannot carry a nearly dense update after every step, and otherwise never.
 * - `pinned`: in the same short passes for any model and machine. The clients' tests use this.
 */
export type Streaming = 'never' | 'slow-link' | 'auto' | 'always' | 'pinned';

export interface StreamConditions extends PlanningConditions {
  readonly streaming: Streaming;
  /** The steps that each peer has taken so far. `maxSteps` is the length of the whole run, if known. */
  readonly takenSteps: number;
  readonly maxSteps?: number | null | undefined;
  /** The link's bandwidth ignoring queues, or infinity until it is measured. Defaults to `link.bytesPerMs`. */
  readonly measuredBytesPerMs?: number;
  /** Set during gossip's slow start. Rounds are then not lengthened beyond this time just to amortize headers. */
  readonly probingRoundMs?: number | undefined;
  /** Whether most of the change is in sparse tables. */
  readonly trainsTables?: boolean;
  /** The mean `loopWorkOf` of the rounds in which `fixedMs` was measured. If unset, every pause takes `fixedMs`. */
  readonly loopWork?: number | undefined;
}

/** Returns a plan's estimated training time, relative to exact updates that arrive at once and cost nothing. */
export function relativeTime(plan: RoundPlan, conditions: StreamConditions): number {
  const { loopMs, sidecarMs } = overheadPerStep(plan, conditions);
  // A run of a few seconds is mostly `join` and `finish`, so saving on its syncs would gain little.
  const stepMs = conditions.stepMs + JOIN_AND_FINISH_MS / (2 * horizonOf(conditions));
  return relativeSteps(plan, conditions) * (1 + (loopMs + sidecarMs) / stepMs) ** (1 / sensitivityOf(conditions));
}

/** Returns the horizon: half of the run's steps. A run of unknown length is assumed to be about halfway done. */
export function horizonOf({ takenSteps, maxSteps }: StreamConditions): number {
  return maxSteps ? maxSteps / 2 : DOUBLING_PASS / 4 + takenSteps;
}

/** Returns the factors by which a plan's costs lengthen the run, relative to `free`, the plan for cost-free syncs. */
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

/** Returns the loop's own sync work per round, in parameters. The loop's pause is proportional to it. */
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

/** Returns how many times more updates a peer receives than with four peers. Each may be that much smaller. */
export function sendersFactorOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.max(1, receivers / (MEASURED_PEERS - 1));
}

/** Returns the exponent that converts a four-peer speed-up to that of a smaller swarm, which has less to lose. */
export function sensitivityOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.min(1, Math.log(1 + receivers) / Math.log(MEASURED_PEERS)) || 1;
}

/** Returns the steps that a swarm needs with a plan, relative to one with exact and immediate updates. */
function relativeSteps(plan: RoundPlan, conditions: StreamConditions): number {
  const { takenSteps, receivers, isSkewed, streaming } = conditions;
  const { steps, rate, passRounds, waits, collectSteps = steps } = plan;
  // A change waits for its partition's turn, for the link, and for the receiver to collect it.
  const age = steps * passRounds + (waits ? 0 : (steps + collectSteps) / 2);
  // A lone peer syncs only for checkpoints and joining peers, which miss the last `age` steps of its training.
  if (receivers === 0) return 1 + age / (1 + takenSteps);
  // A long pass would miss much of a short run.
  const urgency = 1 / horizonOf(conditions);
  // Short passes are not penalized without streaming, because the loop then receives updates only when it syncs.
  const shortfall =
    streaming === 'never' ? 0 : Math.max(0, (isSkewed ? BEST_SKEWED_PASS : BEST_PASS) - steps * passRounds);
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
  // A sync of the whole model blocks the loop, and a loop on the CPU shares its cores with the sidecar.
  if (passRounds === 1) return { loopMs, sidecarMs: busyMs };
  if (!isAccelerated) return { loopMs, sidecarMs: Math.max(busyMs * (streamCosts.cpuShare ?? 1), busyMs - stepMs) };
  return { loopMs, sidecarMs: Math.max(0, busyMs / MAX_BUSY_SHARE - stepMs - loopMs) };
}
