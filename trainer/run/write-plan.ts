import { existsSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { ensureKeyFile } from '../../runner/keys/key-file.ts';
import { writeFileAt } from '../../runner/local/output-files.ts';
import { withoutSource } from '../../src/methods/method-code.ts';
import { hashOf, hashOfFile } from '../../src/system/backup.ts';
import { requireReplaceable } from '../../src/system/save-files.ts';
import { isDownloaded } from '../data/load.ts';
import { requireReachableSizes } from '../learner/size-goal.ts';
import type { Manifest } from '../manifest.ts';
import { modelSpecOf } from '../models/model-spec.ts';
import type { Scenario } from '../resolver/define-scenario.ts';
import { exchangeWarning } from '../resolver/exchange-warning.ts';
import { ignoredSettingsWarnings, unusedQuantizerWarnings } from '../resolver/ignored-settings.ts';
import { manifestOf, requireData, requireEnoughLabels, START_FILE } from '../resolver/manifest.ts';
import { startFileOf } from '../resolver/start.ts';
import { methodsFiles } from './methods-file.ts';

/** Returns a scenario's manifest, its initial weights, and notes on its data. See `writePlan`. */
export async function planRun(
  scenario: Scenario,
  warn: (line: string) => void,
): Promise<{ manifest: Manifest; weights: Uint8Array | null; notes: readonly string[] }> {
  const weights = await startFileOf(scenario, process.cwd(), warn);
  const manifest = await manifestOf(scenario, process.cwd(), weights);
  const ignored = [...ignoredSettingsWarnings({ ...scenario, mode: 'real' }), ...unusedQuantizerWarnings(manifest)];
  for (const warning of [...ignored, exchangeWarning(manifest)]) if (warning !== null) warn(`warning: ${warning}`);
  // Each peer downloads a built-in data set on its own machine, so only local data are checked here.
  if (!isDownloaded(manifest.data)) {
    const { notes, targetWarning } = await requireData(manifest, weights);
    return { manifest, weights, notes: targetWarning === null ? notes : [...notes, `warning: ${targetWarning}`] };
  }
  requireReachableSizes(manifest, undefined);
  requireEnoughLabels(manifest, modelSpecOf(manifest.model.topology).outputShape.at(-1)!);
  return { manifest, weights, notes: [] };
}

/**
 * Writes a scenario's manifest to `out`, its initial weights next to it, and a new key unless `key` already exists.
 *
 * @param source what the scenario was loaded from, which may be a path
 * @param warn called with notes on the initial weights and the exchange settings
 */
export async function writePlan(
  scenario: Scenario,
  { out, key, source }: { readonly out: string; readonly key?: string | undefined; readonly source: unknown },
  warn: (line: string) => void,
) {
  const inputs = [source, scenario.model, scenario.start, scenario.data.path, key].filter(
    (each) => typeof each === 'string',
  );
  requireReplaceable(out, { field: '--out', inputs });
  const { manifest, weights, notes } = await planRun(scenario, warn);
  const start = weights && { ...manifest.start!, path: await writeInitialWeights(dirname(out), weights) };
  const content = Buffer.from(`${JSON.stringify(withoutSource({ ...manifest, start }), null, 2)}\n`);
  const backupFile = await writeFileAt(out, content);
  const [methods] = methodsFiles(manifest);
  const methodsFile = methods ? join(dirname(out), methods[0]) : null;
  if (methodsFile !== null) await writeFileAt(methodsFile, methods![1]);
  return {
    name: manifest.name,
    peers: manifest.peers,
    manifestFile: out,
    startFile: start && join(dirname(out), start.path),
    methodsFile,
    isNewKey: key !== undefined && (await ensureKeyFile(key)).isNew,
    backupFile,
    notes,
  };
}

/**
 * Writes the initial weights into a manifest's folder and returns the file name. If the default name is taken by other
 * weights, a hash is added to it. Throws CONFIG_INVALID.
 */
async function writeInitialWeights(folder: string, content: Uint8Array): Promise<string> {
  const [usual, hash] = [join(folder, START_FILE), hashOf(content)];
  requireReplaceable(usual, { field: '--out' });
  const name = !existsSync(usual) || hashOfFile(usual) === hash ? START_FILE : `start-${hash}.mur`;
  await writeFileAt(join(folder, name), content);
  return name;
}
