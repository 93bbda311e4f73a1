/** The planner's model of an own loop: the steps that a plan needs for a result, and the time of each. See README.md. */
import { type PlanningConditions, type RoundPlan, type StreamCosts, streamCodingCost } from './round-plan.ts';

/** The size of the swarm whose curves were measured. */
export const MEASURED_PEERS = 4;
/** A pass of this many steps doubles the steps that a swarm needs, and so do this many bits per entry times the root of its steps. */
const DOUBLING_PASS = 50;
const DOUBLING_RATE = 0.025;
/** The change in a shorter pass has so low a rank that too much of it is averaged. */
const BEST_PASS = 8;
/** Non-IID shards learn more in longer passes, in which a smaller part of each change only undoes those of the others. */
const BEST_SKEWED_PASS = 12;
/** A sidecar that is busy for more than this fraction of the time falls behind. */
const MAX_BUSY_SHARE = 0.75;
/** In the client and in the sidecar, the calls of a round take as long as the work on this many parameters. */
export const CALL_PARAMETERS = 2 ** 19;
/** The fraction of a sidecar's work that stays on its main thread, and the parameters in one job of the rest. */
const SERIAL_SHARE = 0.2;
const JOB_PARAMETERS = 2 ** 20;
/** About what `join` and `finish` take, for a small model on a fast link. */
export const JOIN_AND_FINISH_MS = 3_000;

export const NO_COSTS: StreamCosts = { copyMs: 0, encodingMs: 0 };

/**
 * Whether a client splits its model into partitions. With `auto`, it does unless it is alone. `slow-link` is like `auto` if
 * the link cannot carry a nearly dense update after every step, and otherwise like `never`. `pinned` is for the clients'
 * tests: a model of any size gets the same short passes on any machine.
 */
export type Streaming = 'never' | 'slow-link' | 'auto' | 'always' | 'pinned';

export interface StreamConditions extends PlanningConditions {
  readonly streaming: Streaming;
  /** The steps that each peer has taken so far, and those of the whole run if they are known. */
  readonly takenSteps: number;
  readonly maxSteps?: number | null | undefined;
  /** The rate of the link without any queue, which is infinite until it has been measured. Defaults to the current rate. */
  readonly measuredBytesPerMs?: number;
  /** Set while the link's rate is a low guess that grows with each round. It then does not lengthen a round beyond this. */
  readonly probingRoundMs?: number | undefined;
  /** Whether most of the change is in sparse tables. */
  readonly trainsTables?: boolean;
  /** The `loopWorkOf` the rounds in which `fixedMs` was measured. By default, every round pauses the loop for that long. */
  readonly loopWork?: number | undefined;
}

/** Returns a measure of the time to a result, which is 1 for exact, immediate and free updates. */
export function relativeTime(plan: RoundPlan, conditions: StreamConditions): number {
  const { loopMs, sidecarMs } = overheadPerStep(plan, conditions);
  // A run of a few seconds is mostly `join` and `finish`, so saving on its syncs would gain little.
  const stepMs = conditions.stepMs + JOIN_AND_FINISH_MS / (2 * horizonOf(conditions));
  return relativeSteps(plan, conditions) * (1 + (loopMs + sidecarMs) / stepMs) ** (1 / sensitivityOf(conditions));
}

/** Returns half of the run's steps. A run of unknown length is as likely to be in its first half as in its second. */
export function horizonOf({ takenSteps, maxSteps }: StreamConditions): number {
  return maxSteps ? maxSteps / 2 : DOUBLING_PASS / 4 + takenSteps;
}

/** Returns the factors by which the costs of a plan lengthen the run, compared with the plan for `free` syncs. */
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

/** Returns a measure of the loop's own work in a round, to which its pause is proportional. */
export function loopWorkOf({ steps, passRounds, collectSteps = steps }: RoundPlan, parameters: number): number {
  return (CALL_PARAMETERS * steps) / collectSteps + parameters / passRounds;
}

/**
 * Returns the sidecar's time for a pass, in which it also receives those of the other peers. They are assumed to choose the
 * same rate, and receiving an entry to take as long as sending one.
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

/** Returns the time of a round that covers a `share` of the model, as a fraction of one thread's time for all of it. */
export function roundShare(parameters: number, share: number, threads: number): number {
  const busy = Math.max(1, Math.min(threads, (share * parameters) / JOB_PARAMETERS));
  return share * (SERIAL_SHARE + (1 - SERIAL_SHARE) / busy) + CALL_PARAMETERS / parameters;
}

/** Returns how many times more updates a peer receives than in the measured swarm. Each may be that much smaller. */
export function sendersFactorOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.max(1, receivers / (MEASURED_PEERS - 1));
}

/** A smaller swarm has less to lose: its speed-up is this power of that of the measured one. */
export function sensitivityOf({ receivers }: Pick<PlanningConditions, 'receivers'>): number {
  return Math.min(1, Math.log(1 + receivers) / Math.log(MEASURED_PEERS)) || 1;
}

/** Returns the steps that a swarm needs with a plan, relative to one with exact and immediate updates. */
function relativeSteps(plan: RoundPlan, conditions: StreamConditions): number {
  const { takenSteps, receivers, isSkewed, streaming } = conditions;
  const { steps, rate, passRounds, waits, collectSteps = steps } = plan;
  // A change waits for its partition's turn, for the link, and for the receiver to collect it.
  const age = steps * passRounds + (waits ? 0 : (steps + collectSteps) / 2);
  // A lone peer syncs only for its checkpoints and for a joiner, which lack this fraction of its training.
  if (receivers === 0) return 1 + age / (1 + takenSteps);
  // A long pass would miss much of a short run.
  const urgency = 1 / horizonOf(conditions);
  // A model that is never split gets the updates of the others only when it syncs.
  const shortfall =
    streaming === 'never' ? 0 : Math.max(0, (isSkewed ? BEST_SKEWED_PASS : BEST_PASS) - steps * passRounds);
  const sparsity = (DOUBLING_RATE * Math.sqrt(steps * passRounds)) / (rate * passRounds * sendersFactorOf(conditions));
  // The more peers learn the same before they see each other's updates, the further their sum overshoots.
  const overshoot = Math.sqrt(Math.max(1, (receivers + 1) / MEASURED_PEERS));
  return 1 + overshoot * (1 / DOUBLING_PASS + urgency) * (age + 2 * shortfall) + sparsity;
}

/** Returns what the loop's own work in the syncs adds to a step, and what the sidecar's adds to that. */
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
