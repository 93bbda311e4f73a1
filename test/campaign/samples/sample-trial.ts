import { LoopSimulator } from '../../../loop/simulator/loop-simulator.ts';
import { traceLine } from '../../../protocols/transports/simulated/trace.ts';
import { peerName } from '../../../runner/simulator/virtual-peer.ts';
import { START_MS } from '../../../src/config/simulation.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import type { JobResult } from '../exit-codes/job-trial.ts';
import { Site } from '../exit-codes/site.ts';
import { BATCH, type SharedJob, STEPS } from './draw-shared-job.ts';
import { sharedLoop, sharedScenario } from './shared-programs.ts';

/** A job that takes this long counts as hung. */
const LIMIT_MS = 4 * 3_600_000;
/** A crash can lose the steps of one interval between checkpoints. */
const LOST_MS = 15_000;
/** Peers that share a total of steps end up to this fraction of a share apart, even if nothing disturbs them. */
const UNEVEN_END = 0.05;

/** Simulates a job. The invariant: at the first exit with 0, every sample has been trained on once per epoch. */
export async function attemptSharedJob(job: SharedJob, trace: ((line: string) => void) | null): Promise<JobResult> {
  trace?.(JSON.stringify(job));
  const counts = new Uint32Array(job.samples);
  const program = job.kind === 'scenario' ? await sharedScenario(job, counts) : sharedLoop(job, counts);
  const clock = new VirtualClock(START_MS);
  const simulator = new LoopSimulator({ clock, links: job.link, random: seededRandom(job.seed) });
  let atExit: Uint32Array | undefined;
  const submit = (index: number) => {
    const say = (what: string) => trace?.(traceLine(clock.nowMs() - START_MS, peerName(index), what));
    return new Site({ simulator, program, say }, job, index).submit(() => {
      atExit ??= counts.slice();
    });
  };
  try {
    await clock.run(Promise.all(job.sites.map((_, index) => submit(index))), LIMIT_MS);
  } catch (error) {
    const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { violations: [{ checker: 'failure', problem }], hasSucceeded: false };
  } finally {
    program.dispose();
  }
  return { violations: atExit === undefined ? [] : check(job, atExit, trace), hasSucceeded: atExit !== undefined };
}

function check(job: SharedJob, counts: Uint32Array, trace: ((line: string) => void) | null): JobResult['violations'] {
  const { sites, epochs, stepMs, hasMaxSteps } = job;
  const stepsOf = (excess: (count: number) => number) =>
    counts.reduce((sum, count) => sum + Math.max(0, excess(count)), 0) / BATCH;
  const [missed, repeated] = [stepsOf((count) => epochs - count), stepsOf((count) => count - epochs)];
  const faults = sites.reduce((sum, { preemptions, delayMs }) => sum + preemptions.length + (delayMs ? 1 : 0), 0);
  const allowed = (faults * LOST_MS) / stepMs + (hasMaxSteps ? UNEVEN_END * STEPS * sites.length : 0);
  trace?.(`of ${STEPS * sites.length} steps, ${missed} were missed and ${repeated} repeated; ${allowed} may be`);
  return Object.entries({ missed, repeated }).flatMap(([checker, steps]) =>
    steps > allowed
      ? { checker, problem: `the samples of ${steps} steps were ${checker}, and only ${allowed} may be` }
      : [],
  );
}
