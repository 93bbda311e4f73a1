import { afterAll } from 'vitest';
import type { RunOptions } from '../../api/index.ts';
import { libraryComponents, scenarioOf, withAbsoluteFiles } from '../../api/support.ts';
import { startWorker, ThreadCalls } from '../../src/system/thread-calls.ts';
import type { ScenarioDefinition } from '../../trainer/resolver/define-scenario.ts';
import { runScenario } from '../../trainer/run/run-scenario.ts';
import { TrainerThreadPool } from '../../trainer/simulator/thread-pool.ts';
import { ScenarioRuns } from './scenario-runs.ts';

/** A thread cannot start from the sources. */
class BuiltThreadPool extends TrainerThreadPool {
  readonly #idle: ThreadCalls[] = [];

  override take(): ThreadCalls {
    const module = new URL('../../dist/trainer/simulator/start-thread.js', import.meta.url);
    return this.#idle.pop() ?? new ThreadCalls(startWorker(module));
  }

  override async release(thread: ThreadCalls): Promise<void> {
    if (thread.isIdle) this.#idle.push(thread);
    else await thread.stop();
  }

  override async close(): Promise<void> {
    await Promise.all(this.#idle.splice(0).map((thread) => thread.stop()));
  }
}

/**
 * Simulations that share their trainer thread, as those of a comparison do, because starting one takes longer than a
 * small run. The thread keeps the last data set, so a test must not change a file between two runs.
 */
export class WarmRuns extends ScenarioRuns {
  readonly #threads = new BuiltThreadPool();

  constructor() {
    super();
    afterAll(() => this.#threads.close());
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
