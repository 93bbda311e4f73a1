import { join } from 'node:path';
import pLimit from 'p-limit';
import { commonTexts, parseAssignments } from '../../runner/compare/assignments.ts';
import type { ComparedWorkload, GridOptions, TrialPlan } from '../../runner/compare/comparison.ts';
import { ascending, gridOf, orDefault } from '../../runner/compare/grid.ts';
import { hasPlaceholder, LENGTH_PLACEHOLDER } from '../../runner/compare/lengths.ts';
import { safeName } from '../../runner/local/run-folder.ts';
import { faultsOf } from '../../runner/simulator/faults.ts';
import { configError } from '../../src/support/errors.ts';
import { directionWarning, parseLoggedTarget } from '../results/logged-target.ts';
import type { ScriptComponents } from '../script/script-run.ts';
import {
  applyScriptOverrides,
  resolveScriptScenario,
  runNameOf,
  type ScriptScenarioDefinition,
} from '../script/script-scenario.ts';
import { given, type SimulationFlags, withSimulationFlags } from '../simulator/simulation-options.ts';
import { type Entrant, entrantsOf, hasRivals, SCRIPT_FIELDS, timedScenario } from './entrants.ts';
import type { MeasuredScript } from './measure-script.ts';
import type { ScriptResults } from './results.ts';

/** Timing stops a script after a few steps. In any unit, this length has enough of them. */
const TIMED_LENGTH = 100;

export interface ScriptCompareOptions extends GridOptions, SimulationFlags {
  /** See `parseLoggedTarget`. */
  readonly target?: string | undefined;
  /** The sizes of the swarms. */
  readonly peers?: readonly number[] | undefined;
  /** The command of one machine. */
  readonly baseline?: readonly string[] | undefined;
  /** Commands that have their own `torch.distributed` code. */
  readonly rivals?: readonly (readonly string[])[] | undefined;
}

/**
 * Compares a script alone, in swarms and with rivals. There is one setting per step time, and with rivals also per number of peers
 * and link. Throws CONFIG_INVALID.
 */
export function scriptWorkload(
  components: ScriptComponents,
  written: ScriptScenarioDefinition,
  options: ScriptCompareOptions,
): ComparedWorkload<MeasuredScript, ScriptResults> {
  const { seed, baseline, target: text } = options;
  const { seeds, maxMinutes, trials, out, fresh, links, steps, listed } = gridOf(options);
  const assignments = parseAssignments(SCRIPT_FIELDS, options.set);
  const definition = applyScriptOverrides(written, commonTexts(assignments));
  const mode = modeOf(definition, options);
  const overrides = given({ seed, target: text === undefined ? undefined : parseLoggedTarget(text) });
  const scenario = resolveScriptScenario(withSimulationFlags({ ...definition, ...overrides, mode }, options));
  const { target } = scenario;
  if (target === null)
    throw configError(
      '--target',
      'is needed to compare a script',
      'name a value that it passes to swarm.log, as in --target loss=2.1',
    );
  const peers = ascending(options.peers ?? [scenario.peers]).filter((count) => count > 1);
  if (peers.length === 0)
    throw configError('--peers', 'one machine is a system of its own', 'name a swarm of at least 2 peers');
  // A fault may name a peer that the smallest swarm lacks.
  for (const count of peers) faultsOf(scenario.simulation.faults, count);
  const entrants = entrantsOf(scenario, assignments, options);
  const hasLengths = listed.length > 0 || entrants.some(({ command }) => hasPlaceholder(command));
  if (hasLengths) requirePlaceholders(entrants, scenario.command);
  const isSearched = hasLengths && listed.length === 0;
  const lengths: TrialPlan['lengths'] = isSearched ? 'searched' : listed;
  const plan: TrialPlan = { seeds, lengths, maxMinutes, refines: isSearched, skipsHopeless: seeds === null };
  const guess = text === undefined ? null : directionWarning(text);
  if (guess !== null) components.notify(`warning: ${guess}`);
  const folder = join(out, `compare-${safeName(runNameOf(scenario))}`);
  const swarms = hasRivals(entrants)
    ? peers.flatMap((count) => orDefault(links).map((link) => ({ peers: [count], links: link ? [link] : [] })))
    : [{ peers, links }];
  const alone = entrants.filter(({ isBaseline }) => isBaseline);
  return {
    folder,
    plan,
    systems:
      steps.length *
      (swarms.length * alone.length + peers.length * orDefault(links).length * (entrants.length - alone.length)),
    // All runs of a turn are requested at once, so that this process can pass over those that another one is making.
    ...(mode === 'simulated' && { jobs: 1 }),
    async *settings(progress, failed) {
      const signal = AbortSignal.any([components.signal, failed]);
      const context = {
        components: { ...components, signal, gpuParts: peers.at(-1)! },
        folder,
        fresh,
        inTurn: pLimit(1),
      };
      // Imported lazily, because the simulator loads the whole engine.
      const { cachedStepMs } = await import('./cached-run.ts');
      const { scriptSetting, withLength } = await import('./setting.ts');
      const stepMsOf = (entrant: Entrant) =>
        cachedStepMs(context, withLength(timedScenario(entrant, scenario), listed.at(-1) ?? TIMED_LENGTH));
      const init = { scenario, target, guess, baseline, entrants, lengths, trials, isSweep: swarms.length > 1 };
      const timed = entrants.find(({ command }) => command === scenario.command) ?? entrants[0]!;
      for (const step of steps) {
        const stepMs = mode === 'real' ? null : (step?.ms ?? (await stepMsOf(timed)));
        const isTimed = mode !== 'real' && step === null && scenario.simulation.step.ms === 'measured';
        const baselineStepMs = isTimed && baseline ? await stepMsOf(alone[0]!) : null;
        for (const swarm of swarms)
          yield scriptSetting(context, progress, { ...init, ...swarm, stepMs, baselineStepMs });
      }
    },
  };
}

function modeOf(definition: ScriptScenarioDefinition, options: ScriptCompareOptions): 'real' | 'simulated' {
  const { mode = 'simulated', links = [], steps = [] } = options;
  if (mode === 'hosts')
    throw configError('--mode', 'a script cannot run in network namespaces', 'use simulated or real');
  if (mode === 'real' && (links.length + steps.length > 0 || withSimulationFlags(definition, options) !== definition))
    throw configError('--mode', 'real peers have no simulated links or steps', 'use --mode simulated');
  return mode;
}

function requirePlaceholders(entrants: readonly Entrant[], main: readonly string[]): void {
  const lacking = entrants.filter(({ command }) => !hasPlaceholder(command));
  if (lacking.length === 0) return;
  const own = lacking[0]!.isBaseline ? "the baseline's command" : `the command of ${lacking[0]!.name}`;
  const name = lacking.some(({ command }) => command === main) ? 'the command' : own;
  const hint = `put it where the length goes, as in python train.py --epochs ${LENGTH_PLACEHOLDER}`;
  throw configError('--lengths', `${name} has no ${LENGTH_PLACEHOLDER}`, hint);
}
