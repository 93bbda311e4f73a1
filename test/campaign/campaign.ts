import { traceLine } from '../../protocols/transports/simulated/trace.ts';
import { START_MS } from '../../src/config/simulation.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { VirtualClock } from '../../src/system/virtual-clock.ts';
import { applicableTo, checkers } from './checkers.ts';
import { drawSwarm } from './draw-swarm.ts';
import { drawJob } from './exit-codes/draw-job.ts';
import type { JobResult } from './exit-codes/job-trial.ts';
import type { Tally } from './exit-codes/success-rate.ts';
import { attemptLoops } from './own-loops/loop-trial.ts';
import { drawSharedJob } from './samples/draw-shared-job.ts';
import { attemptSplits } from './splits/split-trial.ts';
import { attempt, type Violation } from './trial.ts';
import type { Workload } from './workload.ts';

export interface Seeds {
  readonly first: number;
  readonly count: number;
  /** The distance between consecutive seeds. */
  readonly step: number;
}

/** A seed whose swarm violated an invariant. */
export interface Failure {
  readonly seed: number;
  readonly violations: readonly Violation[];
}

interface JobCounts {
  readonly passed: number;
  readonly tally: Tally;
}

export interface CampaignInit {
  readonly seeds: Seeds;
  readonly onFailure: (failure: Failure) => void;
  /** Receives each line of the trace, or null to disable tracing. */
  readonly trace: ((line: string) => void) | null;
}

/** Simulates one swarm of the built-in trainer per seed, and returns how many passed. */
export function runCampaign(workload: Workload, init: CampaignInit): Promise<number> {
  const { trace } = init;
  return countPassed(init, (seed) => {
    const clock = new VirtualClock(START_MS);
    const say = (peer: PeerName, what: string) => trace?.(traceLine(clock.nowMs() - START_MS, peer, what));
    const isStreamed = seed % 2 === 0 && drawSwarm(seed, workload.subject).manifest.exchange.strategy === 'adaptive';
    const { components, subject } = (isStreamed && workload.streamed) || workload;
    const swarm = { ...drawSwarm(seed, subject), clock, trace: trace === null ? undefined : say };
    return attempt(components, swarm, applicableTo(swarm.manifest, checkers));
  });
}

/** Like `runCampaign`, for own loops with the default exchange. */
export function runLoopCampaign(init: CampaignInit): Promise<number> {
  return countPassed(init, (seed) => attemptLoops(seed, init.trace));
}

/** Simulates own loops on a random split and on split classes for each seed, and returns how many seeds passed. */
export function runSplitCampaign(init: CampaignInit): Promise<number> {
  return countPassed(init, (seed) => attemptSplits(seed, init.trace));
}

/** Simulates one job per seed. Returns how many passed, and how many of each kind had a process that exited with 0. */
export async function runExitCodeCampaign(init: CampaignInit): Promise<JobCounts> {
  // Imported on demand, because the other campaigns need no TensorFlow.js.
  const { attemptJob } = await import('./exit-codes/job-trial.ts');
  return runJobs(init, drawJob, attemptJob);
}

/** Like `runExitCodeCampaign`, for jobs on shared data, whose samples it counts. */
export async function runSampleCampaign(init: CampaignInit): Promise<JobCounts> {
  const { attemptSharedJob } = await import('./samples/sample-trial.ts');
  return runJobs(init, drawSharedJob, attemptSharedJob);
}

async function runJobs<Job extends Tally[number]['job']>(
  init: CampaignInit,
  draw: (seed: number) => Job,
  attemptJob: (job: Job, trace: CampaignInit['trace']) => Promise<JobResult>,
): Promise<JobCounts> {
  const tally: Tally = [];
  const passed = await countPassed(init, async (seed) => {
    const job = draw(seed);
    const { violations, hasSucceeded } = await attemptJob(job, init.trace);
    tally.push({ job, hasSucceeded });
    return violations;
  });
  return { passed, tally };
}

async function countPassed(
  { seeds, onFailure }: CampaignInit,
  violationsOf: (seed: number) => Promise<readonly Violation[]>,
): Promise<number> {
  let passed = 0;
  for (let index = 0; index < seeds.count; index++) {
    const seed = seeds.first + index * seeds.step;
    const violations = await violationsOf(seed);
    if (violations.length > 0) onFailure({ seed, violations });
    else passed++;
  }
  return passed;
}
