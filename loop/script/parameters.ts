/** Divides a scenario's parameters between its command and its strategy. */
import { configError } from '../../src/support/errors.ts';
import type { ScriptScenario } from './script-scenario.ts';
import { DISTRIBUTED, OWN_STRATEGY } from './strategies.ts';

/** Returns the scenario with the parameters in its command, and with only those left that go to its strategy. Throws CONFIG_INVALID. */
export function withParameters(scenario: ScriptScenario): ScriptScenario {
  const { command, parameters, strategy } = scenario;
  const left = Object.entries(parameters).filter(([name]) => !command.some((word) => word.includes(`{${name}}`)));
  const [name] = left[0] ?? [];
  if (name !== undefined && [OWN_STRATEGY, DISTRIBUTED].includes(strategy))
    throw configError(`parameters.${name}`, `is no parameter of ${strategy}`, `put {${name}} in the script's command`);
  const filled = (word: string) =>
    word.replaceAll(/\{(\w+)\}/g, (text, key) => (Object.hasOwn(parameters, key) ? String(parameters[key]) : text));
  return { ...scenario, command: command.map(filled), parameters: Object.fromEntries(left) };
}
