import { join } from 'node:path';
import { type StrategyName, strategies } from '../../peer/strategies.ts';
import type { Scenario, ScenarioDefinition } from '../../scenarios/define-scenario.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { lookUpRegistered } from '../../src/support/registered.ts';
import { isGossip } from '../../src/swarm-config.ts';
import { parseLinks } from '../compare/links.ts';
import { parseSteps } from '../compare/step-times.ts';
import type { ComparisonInit, ComparisonMode } from './compare/compare.ts';
import { type ExternalName, externals, requireExternals } from './compare/external/external-run.ts';
import type { ScenarioComponents } from './run-scenario.ts';
import { type ScenarioOverrides, scenarioOf } from './scenario-of.ts';

export const DEFAULT_SEEDS = 10;

/** The strategies whose peers exchange updates, which are compared by default. */
export const exchangingStrategies = [...strategies]
  .filter(([, { isShared, createCoordinator }]) => isShared || createCoordinator !== undefined)
  .map(([name]) => name);

/** `CompareOptions` in api/compare.ts documents these settings. */
export interface ComparisonSettings extends ScenarioOverrides {
  readonly strategies?: readonly string[] | undefined;
  readonly external?: readonly string[] | undefined;
  readonly seeds?: number | undefined;
  readonly links?: readonly string[] | undefined;
  readonly steps?: readonly string[] | undefined;
  readonly mode?: ComparisonMode | undefined;
  readonly tune?: boolean | undefined;
  readonly out?: string | undefined;
}

/** Resolves the scenarios and validates the settings. Throws CONFIG_INVALID. */
export async function prepareComparison(
  sources: readonly (ScenarioDefinition | string)[],
  settings: ComparisonSettings,
): Promise<ComparisonInit> {
  const { mode = 'simulated', seeds = DEFAULT_SEEDS, tune = false, out = 'runs' } = settings;
  const requested = settings.strategies ?? exchangingStrategies;
  const chosen = [...new Set(requested)] as StrategyName[];
  for (const name of chosen) lookUpRegistered(strategies, name, '--strategies');
  const external = [...new Set(settings.external)] as ExternalName[];
  for (const name of external) lookUpRegistered(new Map(Object.entries(externals)), name, '--external');
  const links = (settings.links ?? []).flatMap((link) => parseLinks(link));
  const steps = (settings.steps ?? []).flatMap((step) => parseSteps(step));

  const isSimulated = mode === 'simulated';
  const scenarios: Scenario[] = [];
  for (const source of sources) {
    scenarios.push(await scenarioOf(source, { ...settings, mode: isSimulated ? mode : 'real' }));
  }
  if (scenarios.length === 0) throw invalid('scenarios', 'the list is empty', 'pass at least one scenario');
  if (links.length > 0 && mode === 'real') {
    throw invalid('--links', 'link speeds cannot be limited between local processes', 'use --mode hosts or simulated');
  }
  if (steps.length > 0 && !isSimulated) {
    throw invalid('--steps', 'step times can only be set in a simulation', 'use --mode simulated');
  }
  if (external.length > 0 && isSimulated) {
    throw invalid('--external', 'Python baselines cannot be simulated', 'use --mode real or hosts');
  }
  requireExternals(external);
  // `adaptive` needs direct links and trusted peers. That is an error only if it was requested by name.
  const skipsAdaptive =
    requested === exchangingStrategies && scenarios.some((each) => isGossip(each) || each.exchange.untrusted);
  const names = new Set(scenarios.map(({ name }) => name));
  return {
    scenarios,
    strategies: skipsAdaptive ? chosen.filter((name) => name !== 'adaptive') : chosen,
    externals: external,
    mode,
    seeds,
    links,
    steps,
    tunes: tune,
    folder: join(out, `compare-${[...names].join('-')}`),
    working: process.cwd(),
  };
}

/** Runs a comparison and writes `compare.json` and `compare.html`. Returns null if it was interrupted. */
export async function runComparison(components: ScenarioComponents, init: ComparisonInit) {
  // Imported lazily, because the charting library is slow to load.
  const { compare } = await import('./compare/compare.ts');
  const { comparisonPage } = await import('./compare/comparison-page.ts');
  const { comparisonJson } = await import('./compare/systems.ts');
  const comparisons = await compare(components, init);
  if (comparisons === null) return null;
  const results = comparisons.map(comparisonJson);
  const json = results.length === 1 ? results[0] : results;
  const pageFile = join(init.folder, 'compare.html');
  await nodeDisk.replace(join(init.folder, 'compare.json'), Buffer.from(`${JSON.stringify(json, null, 2)}\n`));
  await nodeDisk.replace(pageFile, Buffer.from(comparisonPage(comparisons)));
  return { comparisons, results, json, pageFile };
}

function invalid(field: string, problem: string, hint: string): MurmurError {
  return new MurmurError({ code: 'CONFIG_INVALID', field, problem, hint });
}
