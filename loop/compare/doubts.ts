/** Finds the ways in which a script's runs alone and in a swarm may not be alike. */

import { isDeepStrictEqual } from 'node:util';
import type { Doubt, MeasuredSystem } from '../../runner/compare/comparison.ts';
import { shortfallOf } from '../../runner/compare/crossing.ts';
import { mainResultOf } from '../../runner/compare/rows.ts';
import { MAX_STAMPED_FILES } from '../../runner/local/file-stamps.ts';
import type { LoggedTarget } from '../../src/config/metrics.ts';
import { formatCount } from '../../src/support/format.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { OWN_STRATEGY } from '../script/strategies.ts';
import { PARAMETERS } from './entrants.ts';
import type { MeasuredScript } from './measure-script.ts';

/** IID shards have less skew than this in the mean of a run, although they may have more at its start. */
const MIN_SKEW = 0.25;
/** Splitting a validation set may pad or drop this fraction of it. */
const WEIGHT_TOLERANCE = 0.1;
/** With these warnings, the replicas are far apart. */
const APART = ['LINK_TOO_SLOW', 'TRAINING_UNPUBLISHED'];

type Systems = readonly (MeasuredSystem<MeasuredScript> & Pick<ScriptScenario, 'strategy'>)[];

export interface Assumptions {
  readonly target: LoggedTarget;
  /** Whether one machine has a command of its own. */
  readonly hasBaseline: boolean;
  /** See `directionWarning`. */
  readonly guess: string | null;
}

export function doubtsOf(systems: Systems, assumptions: Assumptions): Doubt[] {
  const alone = systems.find(({ isBaseline }) => isBaseline)?.seeds[0]?.[0];
  const swarms = systems.filter(({ isBaseline, strategy }) => !isBaseline && strategy === OWN_STRATEGY);
  return [
    ...directionDoubts(systems, assumptions),
    ...resumeDoubts(systems, assumptions),
    ...swarms.flatMap((swarm) =>
      dataDoubts(swarm, alone, assumptions).map((doubt) => ({ ...doubt, system: swarm.name })),
    ),
  ];
}

export function warningsOf(systems: Systems, { target, guess }: Assumptions): string[] {
  const warnings = systems.flatMap(({ name, seeds }) =>
    seeds.flatMap((runs) => {
      const { run, seconds, finalScore, finalNoise } = mainResultOf(runs, target);
      const isLucky =
        run.length === null &&
        run.replicas.length === 1 &&
        finalNoise > 0 &&
        (run.summary.timeToTargetSeconds ?? seconds) !== seconds;
      return [
        run.problem !== null && `With ${name}, ${run.problem}.`,
        isLucky && `${target.metric} is noisy, so times follow its trend instead of its first lucky value.`,
        seconds !== null &&
          run.isFinalScored &&
          shortfallOf(finalScore, target) > 0 &&
          `With ${name}, the final model no longer meets the target.`,
        run.length !== null &&
          !run.isFinalScored &&
          run.pooledWeight === null &&
          `The script does not log ${target.metric} after finish, so its last value stands for the final model's.`,
        run.hasStoppedScoring &&
          `With ${name}, ${target.metric} is missing or not finite at the end; training may have diverged.`,
        run.hasSlowStart && 'Peers had to download the initial weights first; a fixed seed for the model avoids that.',
        !run.isReusable &&
          `The script's folders have more than ${formatCount(MAX_STAMPED_FILES)} files, which are too many to check for changes, so no run is reused.`,
      ];
    }),
  );
  const curves = systems[0]!.seeds.map((runs) => JSON.stringify(runs[0]!.replicas[0]!.byTime));
  const ignoresSeeds = curves.length > 1 && new Set(curves).size === 1;
  const seeding = `All seeds give ${systems[0]!.name} the same scores, so their spread means nothing; seed the script with MURMUR_SEED.`;
  return [guess !== null && `${guess}.`, ignoresSeeds && seeding, ...warnings].filter((warning) => warning !== false);
}

/** A guess holds if training moves the first system's score that way. */
function directionDoubts(systems: Systems, { target, guess }: Assumptions): Doubt[] {
  const { byTime } = systems[0]!.seeds[0]!.at(-1)!.replicas[0]!;
  const gain = byTime.length > 1 ? shortfallOf(byTime[0]!.y, target) - shortfallOf(byTime.at(-1)!.y, target) : 0;
  if (guess === null || gain > 0) return [];
  const { metric, value, better } = target;
  const seemsLower = (better === 'lower') === (gain === 0);
  const reason = `${metric} is not a standard metric, and the runs do not confirm that ${better} is better`;
  return [
    {
      code: 'DIRECTION_UNKNOWN',
      reason,
      advice: 'check the direction of the target',
      flags: { target: `${metric}${seemsLower ? '<=' : '>='}${value}` },
    },
  ];
}

function resumeDoubts(systems: Systems, { hasBaseline, target }: Assumptions): Doubt[] {
  const doubt = (reason: string): Doubt[] => [
    { code: 'RUN_RESUMED', reason, advice: "turn off the script's automatic resuming", flags: { fresh: true } },
  ];
  for (const { name, seeds } of systems) {
    const step = seeds
      .flat()
      .flatMap(({ joins }) => joins)
      .find((join) => join?.resumedAt)?.resumedAt;
    if (step !== undefined) return doubt(`with ${name}, the script resumed a checkpoint at step ${step}`);
  }
  // A script may also load weights without passing their step.
  const runs = systems
    .filter(({ strategy }) => strategy === OWN_STRATEGY)
    .flatMap(({ seeds, isBaseline, parameters }) =>
      seeds.flat().map((run) => ({
        ...run,
        isOwnCommand: hasBaseline && isBaseline,
        // A parameter may change the model.
        values: Object.entries({ ...parameters, ...run.tuned }).filter(([path]) => path.startsWith(PARAMETERS)),
      })),
    );
  const mayHaveLoaded = runs.some((run) =>
    runs.some((other) => {
      if (!other.hasOutputs || other.seed !== run.seed || !isDeepStrictEqual(run.values, other.values)) return false;
      if (other.joins[0]?.initialWeights === run.joins[0]?.initialWeights) return false;
      // Only runs of one Python command are known to get equal weights from a seed.
      const areSeeded = run.summary.backend !== 'typescript' && run.isOwnCommand === other.isOwnCommand;
      return areSeeded || startsTrained(run, other, target);
    }),
  );
  return mayHaveLoaded
    ? doubt("runs with one seed began with different weights, so one may have loaded another's files")
    : [];
}

/** Whether a run's first score is as good as that of another one after half of its training. */
function startsTrained(run: MeasuredScript, other: MeasuredScript, target: LoggedTarget): boolean {
  const scores = other.replicas[0]!.byTime;
  const [first, halfway] = [run.replicas[0]!.byTime[0], scores[scores.length >> 1]];
  return first !== undefined && scores.length > 2 && shortfallOf(first.y, target) <= shortfallOf(halfway!.y, target);
}

function dataDoubts(
  { name, seeds }: Systems[number],
  alone: MeasuredScript | undefined,
  { target, hasBaseline }: Assumptions,
): Doubt[] {
  const runs = seeds.map((each) => mainResultOf(each, target).run);
  const isSkewed = runs.some(({ skew }) => skew >= MIN_SKEW);
  const isOwnScore = runs.some(({ pooledWeight, sitesDiffer }) => pooledWeight === null && sitesDiffer !== false);
  const coversMore = ({ pooledWeight, sitesDiffer }: MeasuredScript) =>
    sitesDiffer &&
    pooledWeight !== null &&
    Math.abs(pooledWeight - (alone?.pooledWeight ?? 0)) > WEIGHT_TOLERANCE * pooledWeight;
  const pooling = { code: 'SCORES_NOT_POOLED', advice: `return ${target.metric} from swarm.evaluate`, flags: {} };
  const doubts: Doubt[] = [];
  if (isOwnScore && (isSkewed || runs.some(({ sitesDiffer }) => sitesDiffer)))
    doubts.push({ ...pooling, reason: `the peers' data differs, and each may have scored only its own` });
  else if (isOwnScore && runs.some(({ summary }) => summary.warnings.some((code) => APART.includes(code))))
    doubts.push({
      ...pooling,
      reason: `with ${name}, the link keeps the replicas apart, so their scores are not those of a shared model`,
      onlyFlatters: true,
    });
  if (alone !== undefined && !hasBaseline && (isSkewed || runs.some(coversMore))) {
    const reason =
      "the sites have different data, and one machine may have trained and been scored on only the first site's";
    doubts.push({
      code: 'DATA_DIFFERS',
      reason,
      advice: 'write a COMMAND that reads the data of all sites',
      flags: { baseline: 'COMMAND' },
    });
  }
  return doubts;
}
