import { type ExchangeEstimate, estimateOf } from '../../peer/planner/estimate.ts';
import type { StreamCosts } from '../../peer/planner/round-plan.ts';
import { planStream } from '../../peer/planner/stream-plan.ts';
import { relativeTime, sidecarPassMs } from '../../peer/planner/time-to-result.ts';
import { sidecarLimits } from '../../peer/sidecar/sidecar-config.ts';
import { poolThreadsFor, RESERVED_CORES } from './sidecar-pool.ts';

/** The shared sum, the residual and the weights as handed out. */
const BYTES_PER_PARAMETER = 12;
/** Node and the network stack. */
const BASE_BYTES = 140e6;
/** The heap and the workspace of a thread of the pool. */
const THREAD_BYTES = 25e6;
/** More cores are not needed if they would save less than this fraction of the time to a result. */
const NEGLIGIBLE_GAIN = 0.05;
/** A sidecar's milliseconds per parameter on one core of 2 GHz, including its requests and its network. */
const COPY_MS = 18e-6;
const ENCODING_MS = 6e-6;

export interface LoopSetup {
  readonly parameters: number;
  readonly stepMs: number;
  readonly uplinkBytesPerSecond: number;
  /** At least 2. */
  readonly peers: number;
  /** The cores of each peer's job. Defaults to as many as the model needs. */
  readonly cores?: number | undefined;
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

/** Returns the costs of a sidecar on one slow core. */
export function referenceCosts(parameters: number): StreamCosts {
  return { copyMs: COPY_MS * parameters, encodingMs: ENCODING_MS * parameters };
}

/** Returns what the planner would choose in the middle of a run on a GPU, if the host has slow cores. */
export function estimateLoop(setup: LoopSetup): LoopEstimate {
  const fastest = estimateWith(setup, Number.POSITIVE_INFINITY).time;
  let neededCores = RESERVED_CORES;
  while (estimateWith(setup, neededCores).time > (1 + NEGLIGIBLE_GAIN) * fastest) neededCores++;
  return { ...estimateWith(setup, setup.cores ?? neededCores).estimate, neededCores };
}

function estimateWith(
  { parameters, stepMs, uplinkBytesPerSecond, peers }: LoopSetup,
  cores: number,
): { estimate: Omit<LoopEstimate, 'neededCores'>; time: number } {
  const threads = poolThreadsFor(parameters, cores);
  const { logBytes, streaming } = sidecarLimits(parameters);
  const receivers = peers - 1;
  const bytesPerMs = uplinkBytesPerSecond / 1000 / receivers;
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
    link,
    budget: null,
    logBytes,
    stepMs,
    ...costs,
    streaming,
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
