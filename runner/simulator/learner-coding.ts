import type { SendCall } from '../../peer/learner/learner-calls.ts';
import type { StepsRequest, StepsResult } from '../../peer/learner/learner-runner.ts';
import { referenceCosts } from '../../peer/planner/reference-costs.ts';
import { streamCodingCost } from '../../peer/planner/round-plan.ts';
import type { ExchangeSetting } from '../../peer/planner/round-planner.ts';
import { strategyNamed } from '../../peer/strategies/registry.ts';
import { isSynchronous } from '../../peer/strategies/strategy.ts';
import type { Coding } from '../../src/config/simulation.ts';
import type { SwarmConfig } from '../../src/config/swarm-config.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import type { CodingTime, SyncActivity } from './coding-time.ts';

/** The approximate size of a top-k entry, with its position. */
const BITS_PER_ENTRY = 10;

/** Makes a learner under the default exchange pay for each sync, as an own loop does. */
export function withCodingTime(send: SendCall, coding: CodingTime, activity: () => SyncActivity): SendCall {
  if (coding.costs === undefined) return send;
  return async (call) => {
    if (call.method !== 'train') return send(call);
    await coding.beforeStep();
    const result = await send(call);
    if ((call.argument as StepsRequest).synced !== null) {
      await coding.beforeSync();
      coding.charge(activity(), true);
    }
    return result;
  };
}

/** Makes a learner of a pinned plan or a baseline pay for each round. */
export function withPinnedCodingTime(
  send: SendCall,
  clock: Clock,
  config: SwarmConfig,
  coding: Coding,
  currentSetting: () => ExchangeSetting,
): SendCall {
  return async (call) => {
    const result = await send(call);
    if (call.method !== 'train') return result;
    const { steps } = call.argument as StepsRequest;
    const setting = currentSetting();
    const share = steps / setting.localSteps;
    const codingMs = share * roundCodingMs(config, coding, setting, (result as StepsResult).tookMs / share);
    if (codingMs > 0) await sleep(clock, codingMs);
    return result;
  };
}

/**
 * Returns the time that coding adds to a round of a pinned plan or a baseline. They have no damped sum, so they pay only
 * for one pass over the partition, and for encoding and decoding its top-k entries.
 */
export function roundCodingMs(
  { exchange, layout, peers }: SwarmConfig,
  coding: Coding,
  { partitions, density }: ExchangeSetting,
  computeMs: number,
): number {
  const strategy = strategyNamed(exchange.strategy);
  if (coding === 'free' || peers === 1 || strategy.isIsolated) return 0;
  const pass = streamCodingCost(0);
  const entries = density < 1 ? streamCodingCost(BITS_PER_ENTRY * density) - pass : 0;
  const workMs = referenceCosts(layout.size / partitions).encodingMs * (pass + peers * entries);
  return coding === 'blocking' || isSynchronous(strategy, exchange) ? workMs : Math.max(0, workMs - computeMs);
}
