import * as z from 'zod';
import { cacheKeyOf, RunCache } from '../../runner/compare/run-cache.ts';
import { gpuShare } from '../../runner/local/gpu-assignment.ts';
import { visibleGpus } from '../../runner/local/machine-shares.ts';
import { createFreshFolder, RunFolder, safeName } from '../../runner/local/run-folder.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { type ReportedScript, reportScript, runScript } from '../run/run-script.ts';
import { NO_OUTPUT, type ScriptComponents } from '../script/script-run.ts';
import type { ScriptScenario } from '../script/script-scenario.ts';
import { setupOf, stepMsOf } from '../simulator/simulate-script.ts';
import { ScriptInputs } from './inputs.ts';

const recordSchema = z.object({
  copies: z.array(z.object({ index: z.int(), outputFile: z.string() })),
  learningRates: z.array(z.object({ x: z.number(), y: z.number() })),
  hasOutputs: z.boolean(),
  tookMs: z.number(),
});

export interface ScriptContext {
  readonly components: ScriptComponents;
  /** That of the comparison. */
  readonly folder: string;
  /** See `RunCache`. */
  readonly fresh: boolean;
}

export interface CachedScript extends ReportedScript, z.output<typeof recordSchema> {
  readonly isReused: boolean;
  /** False if there are too many files to notice a change. */
  readonly isReusable: boolean;
}

/** Runs a script, unless that has been done. A target does not end its run, so one run serves all targets. */
export async function cachedScript(
  { components, folder, fresh }: ScriptContext,
  scenario: ScriptScenario,
  label: string,
): Promise<CachedScript> {
  const { target, simulation, mode } = scenario;
  const cache = new RunCache(folder, recordSchema, fresh);
  const inputs = new ScriptInputs(scenario.command, folder);
  const isReusable = inputs.fingerprint !== null;
  const keyOf = () =>
    cacheKeyOf(
      { ...scenario, target: null, simulation: { ...simulation, timeoutSeconds: null }, gpus: gpusPerCopy(components) },
      inputs.fingerprint,
    );
  const found = isReusable ? await cache.find(keyOf()) : null;
  if (found !== null) {
    const copies = found.record.copies.map((copy) => ({ ...copy, exit: { code: 0, signal: null } }));
    const setup = mode === 'simulated' && { simulation: setupOf(scenario, Number(simulation.step.ms)) };
    return {
      ...found.record,
      ...(await reportScript({ folder: RunFolder.open(found.folder), copies, ...setup }, target)),
      isReused: true,
      isReusable,
    };
  }
  components.output.stdout.write(`running ${label}\n`);
  const startMs = systemClock.nowMs();
  const ran = await runScript(
    { ...components, output: NO_OUTPUT },
    scenario,
    folder,
    safeName(label.replaceAll(/[ ,]+/g, '-')),
  ).finally(() => inputs.recordOutputs());
  components.signal.throwIfAborted();
  const reported = await reportScript(ran, target);
  if (ran.failure !== undefined || ran.copies.some(({ exit }) => exit?.code !== 0))
    throw new MurmurError({
      code: 'PEER_FAILED',
      peer: label,
      problem: reported.problem!,
      hint: 'the same command resumes the comparison',
    });
  const tookMs = systemClock.nowMs() - startMs;
  const record = recordSchema.parse({ learningRates: [], ...ran, hasOutputs: inputs.hasOutputs, tookMs });
  if (ran.folder.missing === null && !inputs.haveChanged) await cache.save(keyOf(), ran.folder.path, record);
  return { ...record, ...reported, isReused: false, isReusable };
}

/** Like `stepMsOf`. A measured time is cached too, because no run could be reused with another one. */
export async function cachedStepMs(
  { components, folder, fresh }: ScriptContext,
  scenario: ScriptScenario,
): Promise<number> {
  if (scenario.simulation.step.ms !== 'measured') return scenario.simulation.step.ms;
  const cache = new RunCache(folder, z.object({ ms: z.number().gt(0) }), fresh);
  const inputs = new ScriptInputs(scenario.command, folder);
  const keyOf = () => cacheKeyOf([scenario.command, gpusPerCopy(components)], inputs.fingerprint);
  const found = inputs.fingerprint === null ? null : await cache.find(keyOf());
  if (found !== null) return found.record.ms;
  const timing = await createFreshFolder(folder, 'timing');
  const ms = await stepMsOf({ ...components, output: NO_OUTPUT }, scenario, timing).finally(() =>
    inputs.recordOutputs(),
  );
  await cache.save(keyOf(), timing, { ms });
  return ms;
}

function gpusPerCopy({ gpuParts = 1 }: ScriptComponents): number {
  return gpuShare(visibleGpus(process.env), 0, gpuParts).length;
}
