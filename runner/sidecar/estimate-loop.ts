import { type ExchangeEstimate, estimateOf } from '../../peer/planner/estimate.ts';
import { planStream } from '../../peer/planner/stream-plan.ts';
import { sidecarPassMs } from '../../peer/planner/time-to-result.ts';
import { sidecarLimits } from '../../peer/sidecar/sidecar-config.ts';
import { codingThreadCount } from './coding-threads.ts';

/** The shared sum, the residual and the weights as handed out. */
const BYTES_PER_PARAMETER = 12;
/** Node and the network stack. */
const BASE_BYTES = 140e6;
/** A sidecar's milliseconds per parameter on one core of 2 GHz, from `measureStreamCosts` of the benchmarks. */
const COPY_MS = 18e-6;
const ENCODING_MS = 6e-6;

export interface LoopSetup {
  readonly parameters: number;
  readonly stepMs: number;
  readonly uplinkBytesPerSecond: number;
  /** At least 2. */
  readonly peers: number;
}

export interface LoopEstimate extends ExchangeEstimate {
  /** The host memory of the peer process. */
  readonly memoryBytes: number;
  /** The fraction of one core that it takes. */
  readonly busyShare: number;
  /** The coding threads that it starts if there are cores for them. */
  readonly threads: number;
}

/** Returns what the planner would choose in the middle of a run on a GPU, if the sidecar has one slow core. */
export function estimateLoop({ parameters, stepMs, uplinkBytesPerSecond, peers }: LoopSetup): LoopEstimate {
  const { logBytes, streaming } = sidecarLimits(parameters);
  const receivers = peers - 1;
  const bytesPerMs = uplinkBytesPerSecond / 1000 / receivers;
  const link = { latencyMs: 0, bytesPerMs, maxRoundBytes: Number.POSITIVE_INFINITY };
  const streamCosts = { copyMs: COPY_MS * parameters, encodingMs: ENCODING_MS * parameters };
  const costs = {
    fixedMs: 0,
    streamCosts,
    isAccelerated: true,
    mayWait: false,
  };
  const conditions = { parameters, receivers, link, budget: null, logBytes, stepMs, ...costs };
  const plan = planStream({ ...conditions, streaming, takenSteps: Number.POSITIVE_INFINITY });
  const passMs = sidecarPassMs(plan, conditions);
  return {
    ...estimateOf(conditions, plan),
    memoryBytes: BASE_BYTES + BYTES_PER_PARAMETER * parameters + logBytes,
    threads: codingThreadCount(parameters, Number.POSITIVE_INFINITY),
    busyShare: Math.min(1, passMs / (plan.passRounds * plan.steps * stepMs)),
  };
}
