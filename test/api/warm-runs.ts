import type { RunOptions } from '../../api/index.ts';
import { libraryComponents, scenarioOf, withAbsoluteFiles } from '../../api/support.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { runScenario } from '../../trainer/run/run-scenario.ts';
import { TrainerThreadPool } from '../../trainer/simulator/thread-pool.ts';
import { ScenarioRuns } from './scenario-runs.ts';

/**
 * Simulations that train in this thread, as those of the command do, because starting another takes longer than a
 * small run. The last data set is kept, so a test must not change a file between two runs.
 */
export class WarmRuns extends ScenarioRuns {
  readonly #threads = new TrainerThreadPool({ includesOwnThread: true });

  constructor() {
    super();
    // Further threads could not start from the sources.
    this.#threads.processors = 1;
  }

  protected override async train(definition: ScenarioDefinition, options: RunOptions & { out: string }) {
    if (definition.mode !== 'simulated') return super.train(definition, options);
    const { signal = new AbortController().signal, onEvent = () => {}, out } = options;
    const { ending, summary, folder, missing } = await runScenario(
      { ...libraryComponents(undefined, signal), onEvent, threads: this.#threads },
      await scenarioOf(definition, options),
      { out, working: process.cwd() },
    );
    if (ending.kind === 'failed') throw ending.error;
    if (missing !== null) throw missing;
    return withAbsoluteFiles(summary, folder);
  }
}
