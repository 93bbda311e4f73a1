import { LoopSimulator } from '../../../loop/simulator/loop-simulator.ts';
import { traceLine } from '../../../protocols/transports/simulated/trace.ts';
import { peerName } from '../../../runner/simulator/virtual-peer.ts';
import { START_MS } from '../../../src/config/simulation.ts';
import { seededRandom } from '../../../src/support/random.ts';
import { VirtualClock } from '../../../src/system/virtual-clock.ts';
import type { Violation } from '../trial.ts';
import type { DrawnJob } from './draw-job.ts';
import { loopProgram } from './loop-program.ts';
import { scenarioProgram } from './scenario-program.ts';
import { type Program, Site, type Success } from './site.ts';

/** A job that takes this long counts as hung. */
const LIMIT_MS = 4 * 3_600_000;
/** How far the accuracy of a saved model may be below the mean of the replicas. */
const TOLERANCE = 0.1;
/** A model that has learned from a site has close to 100% in `Score.bySite`, and one that has not has about 25%. */
const MIN_SITE_ACCURACY = 0.7;

export interface JobResult {
  readonly violations: readonly Violation[];
  /** Whether any process has exited with 0. */
  readonly hasSucceeded: boolean;
}

/** Simulates a job, and checks the model of every process that exits with 0. */
export async function attemptJob(job: DrawnJob, trace: ((line: string) => void) | null): Promise<JobResult> {
  trace?.(JSON.stringify(job));
  const program = await (job.kind === 'scenario' ? scenarioProgram(job) : loopProgram(job));
  try {
    const successes = await simulate(job, program, trace);
    const violations: Violation[] = [];
    for (const success of successes) violations.push(...(await check(program, success, trace)));
    return { violations, hasSucceeded: successes.length > 0 };
  } catch (error) {
    const problem = error instanceof Error ? (error.stack ?? error.message) : String(error);
    return { violations: [{ checker: 'failure', problem }], hasSucceeded: false };
  } finally {
    program.dispose();
  }
}

async function simulate(job: DrawnJob, program: Program, trace: ((line: string) => void) | null): Promise<Success[]> {
  const clock = new VirtualClock(START_MS);
  const simulator = new LoopSimulator({ clock, links: job.link, random: seededRandom(job.seed) });
  const sites = job.sites.map((_, index) => {
    const say = (what: string) => trace?.(traceLine(clock.nowMs() - START_MS, peerName(index), what));
    return new Site({ simulator, program, say }, job, index);
  });
  const successes: Success[] = [];
  const record = (site: number) => {
    const replicas = sites.flatMap(({ replica }) => (replica === null ? [] : [replica]));
    successes.push({ site, file: sites[site]!.modelFile, replicas });
  };
  const submit = () => Promise.all(sites.map((site, index) => site.submit(() => record(index))));
  await clock.run(job.isRepeated ? submit().then(submit) : submit(), LIMIT_MS);
  return successes;
}

/** The invariant: exit code 0 means that the saved model is about as good as the replicas, and knows every site. */
async function check(
  program: Program,
  { site, file, replicas }: Success,
  trace: ((line: string) => void) | null,
): Promise<Violation[]> {
  const violation = (checker: string, problem: string) => [
    { checker, problem: `site ${site} exited with 0, but ${problem}` },
  ];
  if (file === null) return violation('not saved', 'has no model file');
  const { accuracy, bySite } = await program.score(await program.decode(file));
  const before: number[] = [];
  for (const replica of replicas) before.push((await program.score(replica)).accuracy);
  trace?.(
    `site ${site}: the model has ${percent(accuracy)} (${bySite.map(percent)} by site), and the replicas had ${before.map(percent)}`,
  );
  // With a constant learning rate, each replica leans toward its own site, by an amount that varies from step to step.
  const mean = before.reduce((sum, each) => sum + each, 0) / before.length;
  const worst = Math.min(...bySite);
  if (before.length > 0 && accuracy < mean - TOLERANCE)
    return violation('worse', `its model has ${percent(accuracy)}, and the replicas had ${percent(mean)}`);
  if (worst < MIN_SITE_ACCURACY)
    return violation(
      'site not learned',
      `its model has ${percent(worst)} on the classes of site ${bySite.indexOf(worst)}`,
    );
  return [];
}

function percent(fraction: number): string {
  return `${Math.round(100 * fraction)}%`;
}
