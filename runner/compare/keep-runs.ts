import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { Scenario } from '../../scenarios/define-scenario.ts';
import { manifestOf } from '../../scenarios/manifest.ts';
import { startFileOf } from '../../scenarios/start.ts';
import type { Manifest } from '../../src/manifest.ts';
import { manifestDigest } from '../../src/run-identity.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import type { ProgressOutput } from '../sinks/live-view.ts';
import { COMPARED_FILE, type ComparedRun, findRun } from './compared-run.ts';
import type { Contestant } from './contestants.ts';
import type { PeerHosts } from './peer-hosts.ts';
import type { Progress } from './progress.ts';
import type { SameLearning } from './same-learning.ts';

/** Where runs are made and kept. */
export interface Surroundings {
  readonly components: ScenarioComponents;
  readonly progress: Progress;
  readonly learning: SameLearning;
  /** Has a folder for each system. */
  readonly place: string;
  /** What a relative `data.path` counts from. */
  readonly working: string;
  readonly hosts: PeerHosts | null;
}

/** Of many runs each has a line when it is over, and none while it goes on. */
const silent: ProgressOutput = { write: () => {} };

/**
 * One run, from its folder, from what others tell, or made now; null where it was interrupted.
 * @param pacer one of another seed, made in this place
 */
export async function keptRun(
  { components, progress, learning, place, working, hosts }: Surroundings,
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
    progress.tell(label, kept, null);
    return kept;
  }
  const { clock } = components;
  const fromMs = clock.nowMs();
  // One of its own: what a run has hung on it goes with the run.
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
  progress.tell(label, run, clock.nowMs() - fromMs);
  return run;
}

export async function manifestFor(scenario: Scenario, working: string): Promise<Manifest> {
  return manifestOf(scenario, working, await startFileOf(scenario, working, () => {}));
}

/** Two runs of one setting are one run: of simulated peers their machines and lines belong to it. */
export function settingOf(manifest: Manifest, { mode, simulation, processes }: Scenario, system: string): string {
  const surroundings = mode === 'simulated' ? simulation : { processes };
  return createHash('sha256')
    .update(JSON.stringify([manifestDigest(manifest), mode, surroundings, system]))
    .digest('hex');
}
