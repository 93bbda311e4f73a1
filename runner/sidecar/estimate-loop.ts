import { type ExchangeEstimate, estimateOf } from '../../peer/planner/estimate.ts';
import { StreamChoice } from '../../peer/planner/stream-plan.ts';
import { sidecarLimits } from '../../peer/sidecar/sidecar-config.ts';

/** The shared sum, the residual and the weights as handed out. */
const BYTES_PER_PARAMETER = 12;
/** Node and the network stack. */
const BASE_BYTES = 140e6;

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
}

/** Returns what the planner would choose in the middle of a run, if syncs and coding took no time. */
export function estimateLoop({ parameters, stepMs, uplinkBytesPerSecond, peers }: LoopSetup): LoopEstimate {
  const { logBytes, streaming } = sidecarLimits(parameters);
  const receivers = peers - 1;
  const bytesPerMs = uplinkBytesPerSecond / 1000 / receivers;
  const link = { latencyMs: 0, bytesPerMs, maxRoundBytes: Number.POSITIVE_INFINITY };
  const costs = { fixedMs: 0, denseCodingMs: 0, isCodingBlocking: false, mayWait: false };
  const conditions = { parameters, receivers, link, budget: null, logBytes, stepMs, ...costs };
  const plan = new StreamChoice(streaming).plan(conditions, Number.POSITIVE_INFINITY);
  return { ...estimateOf(conditions, plan), memoryBytes: BASE_BYTES + BYTES_PER_PARAMETER * parameters + logBytes };
}
