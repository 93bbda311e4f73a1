import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { manifestOf } from '../../../scenarios/manifest.ts';
import { startFileOf } from '../../../scenarios/start.ts';
import { manifestDigest } from '../../../src/run-identity.ts';
import { nodeDisk } from '../../../src/support/disk.ts';
import { linkedAbort } from '../../../src/support/linked-abort.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import type { ProgressOutput } from '../../sinks/live-view.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { COMPARED_FILE, type ComparedRun, findRun } from './compared-run.ts';
import type { Contestant } from './contestants.ts';
import type { RunExtrapolator } from './extrapolation.ts';
import type { PeerHosts } from './peer-hosts.ts';
import type { Progress } from './progress.ts';

/** The context shared by all runs of one setting. */
export interface RunContext {
  readonly components: ScenarioComponents;
  readonly progress: Progress;
  readonly learning: RunExtrapolator;
  /** The folder that holds one subfolder per system. */
  readonly place: string;
  /** The base folder for a relative `data.path`. */
  readonly working: string;
  readonly hosts: PeerHosts | null;
}

/** A comparison prints one line per finished run instead of each run's live table. */
const silent: ProgressOutput = { write: () => {} };

/**
 * Returns one run's results: loaded from its folder, extrapolated from other runs, or else measured now. Returns null
 * if interrupted.
 *
 * @param pacer a run of the same system and setting with another seed, used for extrapolation
 */
export async function cachedRun(
  { components, progress, learning, place, working, hosts }: RunContext,
  contestant: Contestant,
  given: Scenario,
  label: string,
  pacer?: ComparedRun,
): Promise<ComparedRun | null> {
  const scenario = contestant.prepare(given);
  const manifest = await manifestFor(scenario, working);
  const out = join(place, contestant.name);
  const cell = { scenario, manifest, out, working, hosts };
  const { seed } = scenario;
  const setting = settingOf(manifest, scenario, contestant.name);
  const kept = (await findRun(out, setting)) ?? (pacer ? learning.follow(cell, pacer) : null);
  if (kept !== null) {
    if (!kept.follows) learning.add(cell, kept);
    progress.report(label, kept, null);
    return kept;
  }
  const { clock } = components;
  const fromMs = clock.nowMs();
  // Give the run its own signal, so that its listeners are released when it finishes.
  const interrupt = linkedAbort(components.interrupt);
  const surroundings = { ...components, progress: silent, interrupt: interrupt.signal };
  const count = (await hosts?.count(clock)) ?? null;
  const result = await contestant.run(surroundings, cell, count?.sentBy ?? null).finally(async () => {
    interrupt.abort();
    await count?.end();
  });
  if (result === null) return null;
  const run = { setting, seed, ...result.measures };
  await nodeDisk.replace(join(result.folder, COMPARED_FILE), Buffer.from(JSON.stringify(run)));
  learning.add(cell, run);
  progress.report(label, run, clock.nowMs() - fromMs);
  return run;
}

export async function manifestFor(scenario: Scenario, working: string): Promise<Manifest> {
  return manifestOf(scenario, working, await startFileOf(scenario, working, () => {}));
}

/** Hashes everything that determines a run, including the machines and links of a simulation. */
export function settingOf(manifest: Manifest, { mode, simulation, processes }: Scenario, system: string): string {
  const surroundings = mode === 'simulated' ? simulation : { processes };
  return createHash('sha256')
    .update(JSON.stringify([manifestDigest(manifest), mode, surroundings, system]))
    .digest('hex');
}
