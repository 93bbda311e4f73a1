import { join } from 'node:path';
import type { LoggedTarget, ScriptScenario } from '../../../scenarios/script-scenario.ts';
import { runNameOf } from '../../../scenarios/script-scenario.ts';
import { nodeDisk } from '../../../src/support/disk.ts';
import type { Link } from '../../compare/links.ts';
import { createFreshFolder } from '../../local/run-folder.ts';
import type { Point } from '../../report/curves.ts';
import { overPeers } from '../../report/over-peers.ts';
import { faultsOf } from '../../simulator/faults.ts';
import type { RunMetrics } from '../../sinks/run-metrics.ts';
import { requireLogged } from '../../summary/logged-target.ts';
import { loggedPoints, peersLogging } from '../../summary/logged-values.ts';
import { spread } from '../../summary/summary.ts';
import { reportScript, runScript } from '../run-script.ts';
import type { ScriptComponents } from '../script-run.ts';
import { datedNameOf, NO_OUTPUT } from '../script-run.ts';
import { DEFAULT_SEED, stepMsOf } from '../simulation/simulate-script.ts';
import { scriptComparisonPage } from './comparison-page.ts';
import type { ComparedScriptRun, ScriptComparison, ScriptSystem } from './script-comparison.ts';
import { scriptComparisonJson } from './script-comparison.ts';

export interface ScriptComparisonInit {
  readonly scenario: ScriptScenario & { readonly target: LoggedTarget };
  /** The sizes of the swarms. */
  readonly peers: readonly number[];
  /** If empty, the scenario's links apply. So does its step time without `stepsMs`. */
  readonly links: readonly Link[];
  readonly stepsMs: readonly number[];
  readonly seeds: number;
  readonly out: string;
}

/** Measures a script's time to target alone and in swarms, and writes `compare.json` and `compare.html`. */
export async function compareScript(
  components: ScriptComponents,
  init: ScriptComparisonInit,
): Promise<{ comparisons: ScriptComparison[]; pageFile: string }> {
  const { scenario } = init;
  // A fault may name a peer that the smallest swarm lacks.
  for (const peers of init.peers) faultsOf(scenario.simulation.faults, peers);
  const folder = await createFreshFolder(init.out, `compare-${datedNameOf(scenario)}`);
  const quiet = { ...components, output: NO_OUTPUT };
  const { simulation, target } = scenario;
  const {
    coding,
    faults,
    links: { latencyMs },
  } = simulation;
  const stepsMs =
    scenario.mode === 'real'
      ? [null]
      : init.stepsMs.length > 0
        ? init.stepsMs
        : [await stepMsOf(quiet, scenario, folder)];
  const comparisons: ScriptComparison[] = [];
  for (const stepMs of stepsMs) {
    const systems: ScriptSystem[] = [];
    for (const contestant of contestantsOf(init, stepMs))
      systems.unshift(await measure(components, contestant, init.seeds, folder));
    comparisons.push({
      name: runNameOf(scenario),
      target,
      simulation: stepMs === null ? null : { stepMs, latencyMs, coding, faults },
      systems,
    });
  }
  const pageFile = join(folder, 'compare.html');
  await nodeDisk.replace(
    join(folder, 'compare.json'),
    Buffer.from(`${JSON.stringify(scriptComparisonJson(comparisons), null, 2)}\n`),
  );
  await nodeDisk.replace(pageFile, Buffer.from(scriptComparisonPage(comparisons)));
  return { comparisons, pageFile };
}

interface Contestant {
  readonly name: string;
  readonly link: Link | null;
  readonly scenario: ScriptScenario;
}

/** The largest swarm comes first, so that a lack of memory shows at once. One machine comes last. */
function contestantsOf({ scenario, peers: sizes, links }: ScriptComparisonInit, stepMs: number | null): Contestant[] {
  const simulation = {
    ...scenario.simulation,
    step: { ...scenario.simulation.step, ms: stepMs ?? ('measured' as const) },
  };
  const swarms = sizes
    .toSorted((a, b) => a - b)
    .flatMap((peers) =>
      (links.length === 0 ? [null] : links).map((link) => {
        const rates = link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits };
        return {
          name: `${peers} peers${link ? ` at ${link.name}` : ''}`,
          link,
          scenario: { ...scenario, peers, simulation: { ...simulation, links: { ...simulation.links, ...rates } } },
        };
      }),
    );
  // The swarm has to beat its fastest machine.
  const step = { ...simulation.step, slowness: Math.min(...[simulation.step.slowness].flat()) };
  const alone = { ...scenario, peers: 1, budget: null, simulation: { ...simulation, step, faults: [] } };
  return [...swarms.reverse(), { name: 'one machine', link: null, scenario: alone }];
}

async function measure(
  components: ScriptComponents,
  { name, link, scenario }: Contestant,
  seeds: number,
  folder: string,
): Promise<ScriptSystem> {
  const runs: ComparedScriptRun[] = [];
  for (let seed = scenario.seed ?? DEFAULT_SEED; runs.length < seeds; seed++) {
    const title = `${name}, seed ${seed}`;
    components.output.stdout.write(`running ${title}\n`);
    const ran = await runScript(
      { ...components, output: NO_OUTPUT },
      { ...scenario, seed },
      folder,
      title.replaceAll(/[ ,]+/g, '-'),
    );
    if (components.signal.aborted) throw new Error(`interrupted; the finished runs are in ${folder}`);
    const { summary, metrics, problem, reportFile, hasSlowStart } = await reportScript(ran, scenario.target);
    if (ran.failure !== undefined || ran.copies.some(({ exit }) => exit?.code !== 0))
      throw new Error(`${title}: ${problem}`);
    if (problem !== null) components.notify(`warning: ${title}: ${problem}`);
    requireLogged(scenario.target!, metrics);
    const { timeToTargetSeconds, trainingSeconds, finalScore, bytes, warnings, target } = summary;
    runs.push({
      seed,
      timeToTargetSeconds,
      trainingSeconds: trainingSeconds ?? 0,
      finalScore: finalScore!.median,
      bytesToTarget: bytes.sentToTarget,
      warnings,
      hasSlowStart,
      reportFile,
      curve: curveOf(metrics, target!.metric),
    });
  }
  return { name, peers: scenario.peers, linkMbits: link?.mbits ?? null, runs };
}

function curveOf(metrics: RunMetrics, metric: string): Point[] {
  const curves = peersLogging(metrics, metric).map((peer) =>
    loggedPoints(peer, metric).map(({ atMs, score }) => ({ x: (atMs - metrics.trainingFromMs!) / 1000, y: score })),
  );
  return overPeers(curves, (values) => spread(values)!.median);
}
