import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { Scenario } from '../../../scenarios/define-scenario.ts';
import { manifestOf } from '../../../scenarios/manifest.ts';
import { startFileOf } from '../../../scenarios/start.ts';
import { manifestDigest } from '../../../src/config/run-identity.ts';
import { linkedAbort } from '../../../src/support/linked-abort.ts';
import { tokenizerCandidates } from '../../../trainer/data/text/text.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { completedText, type Progress, reachedText } from '../../compare/progress.ts';
import { cacheKeyOf, RunCache } from '../../compare/run-cache.ts';
import { fileStamps } from '../../local/file-stamps.ts';
import type { ProgressOutput } from '../../local/progress-output.ts';
import type { ScenarioComponents } from '../run-scenario.ts';
import { type ComparedRun, comparedRunSchema } from './compared-run.ts';
import type { Contestant } from './contestants.ts';
import type { PeerHosts } from './peer-hosts.ts';

/** The context shared by all runs of one setting. */
export interface RunContext {
  readonly components: ScenarioComponents;
  readonly progress: Progress;
  /** The folder that holds one subfolder per system. */
  readonly place: string;
  /** The base folder for a relative `data.path`. */
  readonly working: string;
  readonly hosts: PeerHosts | null;
  /** See `RunCache`. */
  readonly fresh?: boolean;
}

export type CachedRun = ComparedRun & { readonly manifest: Manifest };

/** A comparison prints one line per finished run instead of each run's live table. */
const silent: ProgressOutput = { write: () => {} };

/** Returns one run's results: loaded from its folder, or else measured now. Returns null if interrupted. */
export async function cachedRun(
  { components, progress, place, working, hosts, fresh }: RunContext,
  contestant: Contestant,
  given: Scenario,
  label: string,
): Promise<CachedRun | null> {
  const scenario = await contestant.prepare(given, working);
  const manifest = await manifestFor(scenario, working);
  const out = join(place, contestant.name);
  const cell = { scenario, manifest, out, working, hosts };
  const { seed } = scenario;
  const setting = settingOf(manifest, scenario, contestant.name);
  const cache = new RunCache(out, comparedRunSchema, fresh);
  const textOf = (run: ComparedRun) =>
    manifest.target.value === null
      ? completedText(
          run.total.seconds,
          run.replicas.map(({ finalScore }) => finalScore),
        )
      : reachedText(run.seconds, run.bytes);
  const kept = (await cache.find(setting))?.record;
  if (kept !== undefined) {
    progress.report(label, textOf(kept), 'cached');
    return { ...kept, manifest };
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
  const run = { seed, tookMs: clock.nowMs() - fromMs, ...result.measures };
  await cache.save(setting, result.folder, run);
  progress.report(label, textOf(run), run.tookMs);
  return { ...run, manifest };
}

export async function manifestFor(scenario: Scenario, working: string): Promise<Manifest> {
  return manifestOf(scenario, working, await startFileOf(scenario, working, () => {}));
}

/** Hashes everything that determines a run, including its data files, and the machines and links of a simulation. */
export function settingOf(manifest: Manifest, { mode, simulation, processes }: Scenario, system: string): string {
  const surroundings = mode === 'simulated' ? simulation : { processes };
  const {
    data: { path, paths, testPath, tokens },
    compression,
    evaluation,
    backend,
  } = manifest;
  const files = fileStamps(
    [paths ?? path ?? [], testPath ?? [], tokens && path ? tokenizerCandidates(tokens, path) : []].flat(),
  );
  // Data that is too large to check counts as changed.
  return cacheKeyOf(
    manifestDigest(manifest),
    compression,
    evaluation,
    backend,
    mode,
    surroundings,
    system,
    files ? [...files] : randomUUID(),
  );
}
