import * as z from 'zod';
import {
  cacheKeyOf,
  KEY_CHARACTERS,
  RunCache,
  type RunCacheInit,
  type WantedRun,
} from '../../runner/compare/run-cache.ts';
import { Interrupted } from '../../runner/compare/tasks.ts';
import { gpuShare } from '../../runner/local/gpu-assignment.ts';
import { visibleGpus } from '../../runner/local/machine-shares.ts';
import { createFreshFolder, RunFolder, safeName } from '../../runner/local/run-folder.ts';
import { peerFailed } from '../../src/support/errors.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { type ReportedScript, reportScript, runScript } from '../run/run-script.ts';
import { NO_OUTPUT, type ScriptComponents } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { setupOf, stepMsOf } from '../simulator/simulate-script.ts';
import { type ScriptCode, ScriptInputs } from './inputs.ts';

const recordSchema = z.object({
  copies: z.array(z.object({ index: z.int(), outputFile: z.string() })),
  learningRates: z.array(z.object({ x: z.number(), y: z.number() })),
  hasOutputs: z.boolean(),
  tookMs: z.number(),
});

export interface ScriptContext extends Omit<RunCacheInit, 'interrupt'> {
  readonly components: ScriptComponents;
  /** That of the comparison. */
  readonly folder: string;
}

export interface CachedScript extends ReportedScript, z.output<typeof recordSchema> {
  readonly isReused: boolean;
  /** False if there are too many files to notice a change. */
  readonly isReusable: boolean;
}

/**
 * Runs a script, unless that has been done. A target does not end its run, so one run serves all targets. Throws
 * `Interrupted`.
 */
export function cachedScript(context: ScriptContext, scenario: ScriptScenario, label: string): Promise<CachedScript> {
  const { components, folder } = context;
  const { target, simulation, mode } = scenario;
  const settings = { ...scenario, target: null, simulation: { ...simulation, timeoutSeconds: null } };
  return findOrMake(context, recordSchema, settings, (inputs) => ({
    async reuse({ folder, record }) {
      const copies = record.copies.map((copy) => ({ ...copy, exit: { code: 0, signal: null } }));
      const setup = mode === 'simulated' && { simulation: setupOf(scenario, Number(simulation.step.ms)) };
      const reported = await reportScript({ folder: RunFolder.open(folder), copies, ...setup }, target);
      return { ...record, ...reported, isReused: true, isReusable: true };
    },
    async make(save): Promise<CachedScript> {
      components.output.stdout.write(`running ${label}\n`);
      const startMs = systemClock.nowMs();
      const name = safeName(label.replace(/ \(.*\)/, '').replaceAll(/[ ,]+/g, '-'));
      const ran = await inputs().watch(() => runScript({ ...components, output: NO_OUTPUT }, scenario, folder, name));
      components.signal.throwIfAborted();
      const reported = await reportScript(ran, target);
      if (ran.failure !== undefined || ran.copies.some(({ exit }) => exit?.code !== 0))
        throw peerFailed(label, reported.problem!, 'the same command resumes the comparison');
      const { hasOutputs, haveChanged, fingerprint } = inputs();
      const tookMs = systemClock.nowMs() - startMs;
      const record = recordSchema.parse({ learningRates: [], ...ran, hasOutputs, tookMs });
      if (ran.folder.missing === null && !haveChanged) await save({ folder: ran.folder.path, record });
      return { ...record, ...reported, isReused: false, isReusable: fingerprint !== null };
    },
  }));
}

/** Like `stepMsOf`. A measured time is cached too, because no run could be reused with another one. */
export async function cachedStepMs(context: ScriptContext, scenario: ScriptScenario): Promise<number> {
  if (scenario.simulation.step.ms !== 'measured') return scenario.simulation.step.ms;
  const { command, strategy, parameters } = scenario;
  return findOrMake(context, z.object({ ms: z.number().gt(0) }), { command, strategy, parameters }, (inputs) => ({
    reuse: async ({ record }) => record.ms,
    async make(save) {
      const folder = await createFreshFolder(context.folder, 'timing');
      const ms = await inputs().watch(() => stepMsOf({ ...context.components, output: NO_OUTPUT }, scenario, folder));
      await save({ folder, record: { ms } });
      return ms;
    },
  }));
}

/** Adds a script's inputs to the key of its run. They are read once the run is locked, because they may change until then. */
function findOrMake<T extends object, Result>(
  { components, folder, ...init }: ScriptContext,
  schema: z.ZodType<T>,
  settings: ScriptCode,
  runOf: (inputs: () => ScriptInputs) => Omit<WantedRun<T, Result>, 'key'>,
): Promise<Result> {
  let read: ScriptInputs | undefined;
  const inputs = () => (read ??= new ScriptInputs(settings, folder));
  const settingsKey = cacheKeyOf(settings, gpusPerCopy(components));
  const key = () => (inputs().fingerprint === null ? null : cacheKeyOf(settingsKey, inputs().fingerprint));
  return new RunCache(folder, schema, { ...init, interrupt: components.signal })
    .findOrMake(settingsKey.slice(0, KEY_CHARACTERS), { ...runOf(inputs), key })
    .catch((error) => Promise.reject(components.signal.aborted ? new Interrupted() : error));
}

function gpusPerCopy({ gpuParts = 1 }: ScriptComponents): number {
  return gpuShare(visibleGpus(process.env), 0, gpuParts).length;
}
