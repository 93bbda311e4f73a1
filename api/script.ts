/** What `run` and `compare` do with a scenario that has a command. */

import { requireLogged } from '../loop/results/logged-target.ts';
import type { OwnLoopSummary } from '../loop/results/own-loop-summary.ts';
import { reportScript, runScript } from '../loop/run/run-script.ts';
import { NO_OUTPUT, type ScriptComponents } from '../loop/script/script-run.ts';
import {
  applyScriptOverrides,
  besideScenario,
  hasCommand,
  resolveScriptScenario,
  type ScriptScenarioDefinition,
} from '../loop/script/script-scenario.ts';
import { given } from '../loop/simulator/simulation-options.ts';
import { configError, peerFailed } from '../src/support/errors.ts';
import { loadScenario } from '../trainer/resolver/load.ts';
import { AbortError } from './errors.ts';
import type { RunOptions, ScenarioOptions } from './run-options.ts';
import { guardCallback } from './support.ts';

const TRAINER_OPTIONS = ['backend', 'processes', 'jobs'];

/** Returns the definition with its overrides, or null for a scenario of the trainer. Throws CONFIG_INVALID. */
export async function scriptOf(source: unknown, options: ScenarioOptions): Promise<ScriptScenarioDefinition | null> {
  const loaded: unknown = typeof source === 'string' ? await loadScenario(source) : source;
  if (!hasCommand(loaded)) return null;
  const refused = TRAINER_OPTIONS.find((name) => name in given(options));
  if (refused !== undefined) throw configError(refused, 'applies only to the built-in trainer', 'remove this option');
  const { seed, peers, set = [] } = options;
  return {
    ...applyScriptOverrides(typeof source === 'string' ? besideScenario(loaded, source) : loaded, set),
    ...given({ seed, peers }),
  };
}

export function scriptComponents(progress: RunOptions['progress'], signal: AbortSignal): ScriptComponents {
  return {
    output: progress ? { stdout: progress, stderr: progress } : NO_OUTPUT,
    notify: (line) => progress?.write(`${line}\n`),
    signal,
  };
}

export async function runCommand(definition: ScriptScenarioDefinition, options: RunOptions): Promise<OwnLoopSummary> {
  const scenario = resolveScriptScenario({ ...definition, ...given({ mode: options.mode }) });
  using events = guardCallback(options.onEvent, options.signal);
  const throwIfStopped = () => {
    events.rethrow();
    if (events.signal.aborted) throw new AbortError(events.signal.reason);
  };
  throwIfStopped();
  const components = { ...scriptComponents(options.progress, events.signal), onEvent: events.call };
  const ran = runScript(components, scenario, options.out ?? 'runs');
  const { summary, metrics, problem } = await ran
    .then((run) => reportScript(run, scenario.target))
    .finally(throwIfStopped);
  if (problem !== null) throw peerFailed(summary.scenario, problem, `the results are in ${(await ran).folder.path}`);
  if (scenario.target !== null) requireLogged(scenario.target, metrics);
  return summary;
}
