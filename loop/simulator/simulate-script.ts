import { join } from 'node:path';
import type { RunFolder } from '../../runner/local/run-folder.ts';
import type { SimulatedSetup } from '../../runner/results/summary/simulation-lines.ts';
import { spread } from '../../runner/results/summary/summary.ts';
import { configError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { simulateRanks } from '../distributed/simulate-ranks.ts';
import { withParameters } from '../script/parameters.ts';
import { exitedEarly, interruptedEarly, type ScriptComponents, type ScriptRun } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { storeScenario } from '../script/stored-script.ts';
import { DISTRIBUTED, OWN_STRATEGY } from '../script/strategies.ts';
import { ScriptSimulator, type ScriptSimulatorInit } from './script-simulator.ts';

/** The first steps compile and allocate. */
const WARM_UP_STEPS = 3;
const TIMED_STEPS = 15;
export const DEFAULT_SEED = 1;
const MIN_STEP_MS = 1;

/** Runs a script on simulated machines. Throws CONFIG_INVALID, PEER_FAILED or TIMED_OUT. */
export async function simulateScript(
  components: ScriptComponents,
  scenario: ScriptScenario,
  folder: RunFolder,
): Promise<Omit<ScriptRun, 'folder'>> {
  const setup = setupOf(scenario, await stepMsOf(components, scenario, folder.path));
  if (scenario.simulation.step.ms === 'measured')
    await storeScenario(folder, { ...scenario, simulation: { ...scenario.simulation, step: setup.step } });
  const init: ScriptSimulatorInit & ScriptScenario = {
    ...withParameters(scenario),
    setup,
    outputFileOf: (index) => folder.file(`output-${index}.log`),
    log(event) {
      folder.log(event);
      components.onEvent?.(event);
    },
    trace: setup.trace ? (line) => folder.trace(line) : undefined,
  };
  if (scenario.strategy !== OWN_STRATEGY) return { ...(await simulateRanks(components, init)), simulation: setup };
  const simulator = new ScriptSimulator(components, init);
  return { ...(await simulator.run()), simulation: setup, learningRates: simulator.learningRates.points };
}

/** Returns the scenario's step time. If that is `measured`, one copy takes a few steps, and saves its output in `folder`. */
export async function stepMsOf(
  { notify, signal, output, gpuParts }: ScriptComponents,
  scenario: ScriptScenario,
  folder: string,
): Promise<number> {
  if (scenario.simulation.step.ms !== 'measured') return scenario.simulation.step.ms;
  if (scenario.strategy === DISTRIBUTED)
    throw configError(
      'simulation.step.ms',
      `cannot be measured for the strategy ${DISTRIBUTED}`,
      'pass --step 50ms to exec, or --steps 50ms to compare',
    );
  const times: number[] = [];
  const enough = linkedAbort(signal);
  const outputFile = join(folder, 'output-timing.log');
  const simulator = new ScriptSimulator(
    { notify, output, signal: enough.signal, gpuParts: gpuParts ?? scenario.peers },
    {
      ...withParameters(scenario),
      peers: 1,
      setup: { ...setupOf(scenario, MIN_STEP_MS), faults: [] },
      outputFileOf: () => outputFile,
      log() {},
      onStep: (ms) => times.push(ms) === WARM_UP_STEPS + TIMED_STEPS && enough.abort(),
    },
  );
  const { copies, failure } = await simulator.run().finally(() => enough.abort());
  if (signal.aborted) throw interruptedEarly();
  if (failure !== undefined) throw new Error(failure);
  const median = spread(times.slice(-TIMED_STEPS))?.median;
  if (median === undefined) throw exitedEarly(copies[0]!);
  const ms = Math.max(MIN_STEP_MS, Number(median.toPrecision(2)));
  notify(`a step takes ${ms} ms here; set the step time to simulate other machines, or to repeat this run exactly`);
  return ms;
}

export function setupOf({ simulation, strategy, seed = DEFAULT_SEED }: ScriptScenario, ms: number): SimulatedSetup {
  const coding = strategy === OWN_STRATEGY ? simulation.coding : 'free';
  return { ...simulation, seed, coding, step: { ...simulation.step, ms } };
}
