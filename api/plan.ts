import type { ScenarioOptions, ScenarioSource } from './run-options.ts';

/** The options of `plan`. */
export interface PlanOptions extends ScenarioOptions {
  /** The manifest file to write. The default is `manifest.json`. Initial weights are written next to it. */
  readonly out?: string | undefined;
  /** The file for the run's secret key. It is created unless it already exists. */
  readonly key?: string | undefined;
}

/** The files that `plan` wrote. */
export interface Plan {
  /** The scenario's name. */
  readonly name: string;
  /** The number of peers in the run. */
  readonly peers: number;
  /** The manifest's path. Every peer needs a copy. */
  readonly manifestFile: string;
  /** The path of the initial weights, which must stay next to the manifest. Null if the run starts from its seed. */
  readonly startFile: string | null;
  /** The path of the scenario's own methods, which must stay next to the manifest. Null if it has none. */
  readonly methodsFile: string | null;
  /** Whether the key file was created by this call. */
  readonly isNewKey: boolean;
  /** The path to which a different, earlier manifest was backed up, or null. */
  readonly backupFile: string | null;
  /** Notes on how the data were interpreted. */
  readonly notes: readonly string[];
}

/**
 * Writes a scenario's manifest, as `murmur plan` does. Peers on any machine can then start from it with `startPeer`
 * or `murmur peer`.
 *
 * @throws MurmurError if the scenario or its data are invalid, or a file cannot be written
 */
export async function plan(scenario: ScenarioSource, options: PlanOptions = {}): Promise<Plan> {
  const { checkOptions, scenarioOf } = await import('./support.ts');
  const { writePlan } = await import('../trainer/run/write-plan.ts');
  checkOptions('plan', options);
  const notes: string[] = [];
  const files = { out: options.out ?? 'manifest.json', key: options.key, source: scenario };
  const written = await writePlan(await scenarioOf(scenario, options), files, (note) => notes.push(note));
  return { ...written, notes: [...notes, ...written.notes] };
}
