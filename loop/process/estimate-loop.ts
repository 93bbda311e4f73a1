import { type ExchangeEstimate, estimateOf, MANY_PEERS } from '../../peer/planner/estimate.ts';
import { referenceCosts } from '../../peer/planner/reference-costs.ts';
import { planStream } from '../../peer/planner/stream-plan.ts';
import { relativeTime, sidecarPassMs } from '../../peer/planner/time-to-result.ts';
import { sidecarLimits } from '../sidecar/sidecar-config.ts';
import { poolThreadsFor } from './sidecar-pool.ts';

/** The shared sum, the residual and the weights as handed out. */
const BYTES_PER_PARAMETER = 12;
/** Node and the network stack. */
const BASE_BYTES = 140e6;
/** The heap and the workspace of a thread of the pool. */
const THREAD_BYTES = 30e6;
/** One for the loop, and one for the sidecar. */
const FEWEST_CORES = 2;
/** More cores or peers are not needed if they would save less than this fraction of the time to a result. */
const NEGLIGIBLE_GAIN = 0.05;

export interface LoopSetup {
  readonly parameters: number;
  readonly stepMs: number;
  readonly uplinkBytesPerSecond: number;
  /** At least 2. */
  readonly peers: number;
  /** The cores of each peer's job. Defaults to as many as the model needs. */
  readonly cores?: number | undefined;
  /** The steps per peer of the whole run. Defaults to a long run. */
  readonly maxSteps?: number | undefined;
  /** Whether each peer uploads its updates only once. Defaults to false. */
  readonly hasForwarder?: boolean;
}

export interface LoopEstimate extends ExchangeEstimate {
  /** The host memory of the peer process. */
  readonly memoryBytes: number;
  /** The fraction of the time in which it is busy. */
  readonly busyShare: number;
  /** The size of its pool. */
  readonly threads: number;
  /** The cores beyond which more gain little, including one for the loop. */
  readonly neededCores: number;
}

/** Returns what the planner would choose in the middle of a run on a GPU, if the host has slow cores. */
export function estimateLoop(setup: LoopSetup): LoopEstimate {
  const fastest = estimateWith(setup, Number.POSITIVE_INFINITY).time;
  let neededCores = FEWEST_CORES;
  while (estimateWith(setup, neededCores).time > (1 + NEGLIGIBLE_GAIN) * fastest) neededCores++;
  return { ...estimateWith(setup, setup.cores ?? neededCores).estimate, neededCores };
}

export interface SwarmAdvice {
  readonly peers: number;
  readonly estimate: LoopEstimate;
  /** The bytes per second that all peers together receive, which a forwarder would have to upload. */
  readonly totalBytesPerSecond: number;
}

/** Returns the smallest swarm that is nearly as fast as any, or null if none is expected to beat one machine. */
export function worthwhileSwarm(setup: Omit<LoopSetup, 'peers'>): SwarmAdvice | null {
  const swarms = Array.from({ length: MANY_PEERS - 1 }, (_, index) => {
    const peers = index + 2;
    const estimate = estimateLoop({ ...setup, peers });
    return { peers, estimate, speedUp: estimate.speedUp?.mean ?? 0 };
  });
  const least = Math.max(...swarms.map(({ speedUp }) => speedUp)) / (1 + NEGLIGIBLE_GAIN);
  if (least <= 1) return null;
  const { peers, estimate } = swarms.find(({ speedUp }) => speedUp >= least)!;
  const bytesPerStep = (estimate.plan.rate * setup.parameters) / 8 / estimate.plan.steps;
  return { peers, estimate, totalBytesPerSecond: (1000 * peers * (peers - 1) * bytesPerStep) / setup.stepMs };
}

function estimateWith(
  { parameters, stepMs, uplinkBytesPerSecond, peers, hasForwarder, maxSteps }: LoopSetup,
  cores: number,
): { estimate: Omit<LoopEstimate, 'neededCores'>; time: number } {
  const threads = poolThreadsFor(parameters, cores);
  const { logBytes, streaming } = sidecarLimits(parameters);
  const receivers = peers - 1;
  const copies = hasForwarder ? 1 : receivers;
  const bytesPerMs = uplinkBytesPerSecond / 1000 / copies;
  const link = { latencyMs: 0, bytesPerMs, maxRoundBytes: Number.POSITIVE_INFINITY };
  const streamCosts = { ...referenceCosts(parameters), threads };
  const costs = {
    fixedMs: 0,
    streamCosts,
    isAccelerated: true,
    mayWait: false,
  };
  const conditions = {
    parameters,
    receivers,
    copies,
    link,
    budget: null,
    logBytes,
    stepMs,
    ...costs,
    streaming,
    maxSteps,
    takenSteps: Number.POSITIVE_INFINITY,
  };
  const plan = planStream(conditions);
  const passMs = sidecarPassMs(plan, conditions);
  const estimate = {
    ...estimateOf(conditions, plan),
    memoryBytes: BASE_BYTES + BYTES_PER_PARAMETER * parameters + logBytes + THREAD_BYTES * threads,
    threads,
    busyShare: Math.min(1, passMs / (plan.passRounds * plan.steps * stepMs)),
  };
  return { estimate, time: relativeTime(plan, conditions) };
}
