/** Resolves the scenario of each system in a comparison. */
import { isDeepStrictEqual } from 'node:util';
import { ONE_MACHINE } from '../../runner/compare/comparison.ts';
import type { ComparedLink } from '../../runner/compare/links.ts';
import { assignmentTexts, type ParameterValues } from '../../runner/compare/parameters.ts';
import { machinesWith, type StepTime } from '../../runner/compare/step-times.ts';
import { type Variant, variantName } from '../../runner/compare/variants.ts';
import { type Coding, simulationSchema } from '../../src/config/simulation.ts';
import { dependsOnSeed, openScenarioData } from '../resolver/data.ts';
import type { Scenario, ScenarioDefinition } from '../resolver/define-scenario.ts';
import { withEpochsAsSamples } from '../resolver/epochs.ts';
import { type IgnoredSettings, ignoredSettings } from '../resolver/ignored-settings.ts';
import { parseOverride } from '../resolver/overrides.ts';
import { type ScenarioOverrides, scenarioWithEpochs } from '../run/scenario-of.ts';
import type { Contestant } from './contestants.ts';
import { RATE } from './strategy-ranges.ts';

export interface EntryConditions {
  readonly mode: 'simulated' | 'real' | 'hosts';
  readonly link: ComparedLink | null;
  readonly step: StepTime | null;
  readonly coding?: Coding | undefined;
  /** Whether `--lengths` replaces the limit. */
  readonly hasLengths: boolean;
}

/** One system in one setting. */
export interface Entry {
  /** That of the contestant, with the values that it sweeps. */
  readonly name: string;
  readonly contestant: Contestant;
  readonly variant: Variant;
  /** With its overrides and the conditions, but not yet prepared by the contestant. */
  readonly scenario: Scenario;
  /** Returns that scenario with other values. Throws CONFIG_INVALID. */
  scenarioWith(tuned: ParameterValues): Promise<Scenario>;
  /** The assignments that apply only to this system, and have an effect. */
  readonly overrides: readonly string[];
  readonly ignored: readonly IgnoredSettings[];
  /** See `System`. */
  readonly isDeferred: boolean;
}

/** A scenario with one number of peers, from which each system's is derived. */
export interface ComparedScenario {
  /** Without any system's own overrides. */
  readonly common: Scenario;
  /** Null if the scenario's limit counts samples. */
  readonly samplesPerEpoch: number | null;
  /** The assignments for all systems. */
  readonly set: readonly string[];
  /** Returns the scenario with more assignments. */
  resolve(own: readonly string[]): Promise<Scenario>;
}

/** Throws like `scenarioOf`. */
export async function openCompared(
  source: ScenarioDefinition | string,
  { set = [], ...flags }: ScenarioOverrides,
): Promise<ComparedScenario> {
  const read = (own: readonly string[]) => scenarioWithEpochs(source, { ...flags, set: [...set, ...own] });
  const written = await read([]);
  // All seeds get the data of the first, so that they have one test set and one set of columns.
  const isSeeded = dependsOnSeed(written.data, await openScenarioData(written, process.cwd()));
  const finish = (scenario: Scenario) => {
    const data = isSeeded ? { ...scenario.data, seed: scenario.data.seed ?? scenario.seed } : scenario.data;
    return withEpochsAsSamples({ ...scenario, data }, process.cwd());
  };
  const resolved = new Map<string, Promise<Scenario>>();
  const resolve = (own: readonly string[]) =>
    resolved.getOrInsertComputed(JSON.stringify(own), () => read(own).then(finish));
  const common = await finish(written);
  const { epochs } = written.limits;
  return { common, samplesPerEpoch: epochs === undefined ? null : common.limits.samples / epochs, set, resolve };
}

export async function entryOf(
  { common, set, resolve }: ComparedScenario,
  { contestant, variant, isDeferred }: Pick<Entry, 'contestant' | 'variant' | 'isDeferred'>,
  conditions: EntryConditions,
): Promise<Entry> {
  const { name } = contestant;
  const scoped = assignmentTexts(variant.own);
  // Only `partial` has defaults that depend on the data.
  const texts = [`exchange.strategy=${name === 'partial' ? name : 'adaptive'}`, ...scoped];
  const own = await resolve(texts);
  const scenarioWith = async (tuned: ParameterValues) => {
    // Unless the user has asked for that, the rate is not assigned, because a table would lose its other defaults.
    const { [RATE]: rate, ...others } = tuned;
    const resolved = await resolve([...texts, ...assignmentTexts(RATE in variant.ranges ? tuned : others)]);
    const training = { ...resolved.training, learningRate: Number(rate ?? resolved.training.learningRate) };
    return underConditions({ ...resolved, training }, common, conditions);
  };
  const scenario = underConditions(own, common, conditions);
  const prepared = await contestant.prepare(scenario);
  // One machine is expected to differ from the common settings.
  const shared = name === ONE_MACHINE ? [] : set.filter((text) => fieldOf(text) !== 'exchange.strategy');
  const replaced = [...shared, ...scoped].filter((text) => isReplaced(text, prepared, conditions)).map(fieldOf);
  const unsimulated = conditions.mode === 'simulated' ? prepared : { ...prepared, simulation: own.simulation };
  const found = ignoredSettings(unsimulated);
  const others = [...new Set(replaced)].filter((field) => !found.some((each) => covers(each, field)));
  const ignored = others.length === 0 ? found : [...found, { fields: others, reason: 'in this comparison' }];
  const overrides = scoped.filter((text) => !ignored.some((each) => covers(each, fieldOf(text))));
  const row = variantName(name, variant);
  return { name: row, contestant, variant, scenario, scenarioWith, overrides, ignored, isDeferred };
}

/** Returns the field that an assignment sets. */
export function fieldOf(assignment: string): string {
  return parseOverride(assignment).path.join('.');
}

/** Whether a flag or the contestant has replaced the value of an assignment. */
function isReplaced(assignment: string, prepared: Scenario, { step, hasLengths }: EntryConditions): boolean {
  const { path, value } = parseOverride(assignment);
  const field = fieldOf(assignment);
  // These are converted, and so never keep their values.
  if (field === 'simulation.step.ms') return step !== null;
  if (field === 'limits.epochs' || field === 'limits.samples') return hasLengths;
  if (/^(limits\.|simulation\.(evaluationMs|faults)|data\.(path|kind|shards)|compression\.)/.test(field)) return false;
  const used = path.reduce<unknown>((part, key) => (part as Record<string, unknown>)?.[key], prepared);
  return !isDeepStrictEqual(used, value);
}

function covers({ fields }: IgnoredSettings, field: string): boolean {
  return fields.some((each) => `${field}.`.startsWith(`${each}.`));
}

/** Applies a link and a step time. A system whose batches are larger than the `common` ones takes longer for a step. */
function underConditions(
  scenario: Scenario,
  common: Scenario,
  { link, step, mode, coding }: EntryConditions,
): Scenario {
  if (mode !== 'simulated') {
    const processes = mode === 'hosts' ? null : scenario.processes;
    return { ...scenario, control: null, processes, simulation: simulationSchema.parse({}) };
  }
  const simulation = { ...scenario.simulation, ...(step && machinesWith(step, scenario.simulation)) };
  const { ms } = simulation.step;
  return {
    ...scenario,
    control: null,
    simulation: {
      ...simulation,
      coding: coding ?? simulation.coding ?? 'overlapped',
      links: { ...simulation.links, ...(link && { uplinkMbits: link.mbits, downlinkMbits: link.mbits }) },
      step: {
        ...simulation.step,
        ms: ms === 'measured' ? ms : ms * (scenario.training.batchSize / common.training.batchSize),
      },
    },
  };
}
