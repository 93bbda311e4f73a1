import type { Simulation } from '../../src/config/simulation.ts';
import type { Manifest } from '../manifest.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { ignoredSettingsWarnings, unusedQuantizerWarnings } from '../resolver/ignored-settings.ts';
import { manifestOf } from '../resolver/manifest.ts';

/** All that a run on this machine needs. It is plain data, which can be stored or sent to another thread. */
export interface PreparedRun {
  readonly manifest: Manifest;
  /** The initial weights, if the manifest has any. */
  readonly startFile: Uint8Array | null;
  /** Null if the peers are real. */
  readonly simulation: Simulation | null;
  /** The number of processes of real peers, or null for one each. */
  readonly processes: number | null;
  /** Sentences on the scenario's settings that have no effect. */
  readonly ignored: readonly string[];
}

/**
 * Throws like `manifestOf`.
 *
 * @param startFile The result of `startFileOf` for this scenario.
 */
export async function prepareScenario(
  scenario: Scenario,
  working: string,
  startFile: Uint8Array | null,
): Promise<PreparedRun> {
  const isSimulated = scenario.mode === 'simulated';
  const manifest = await manifestOf(scenario, working, startFile);
  return {
    manifest,
    startFile,
    simulation: isSimulated ? scenario.simulation : null,
    processes: isSimulated ? null : scenario.processes,
    ignored: [...ignoredSettingsWarnings(scenario), ...unusedQuantizerWarnings(manifest)],
  };
}
