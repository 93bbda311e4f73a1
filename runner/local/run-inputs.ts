/** Records what a run depends on, and tells afterward why its repetition differs. */
import { createHash } from 'node:crypto';
import { createReadStream, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import * as z from 'zod';
import { configError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import { BUILD } from '../../src/version.ts';
import { dataDifference, dataFingerprint } from './data-fingerprint.ts';
import { namesIn, statsOf } from './file-stamps.ts';
import type { RunFolder } from './run-folder.ts';

export const INPUTS_FILE = 'inputs.json';
/** The limit for each file of settings in a run's folder. */
const MAX_SETTINGS_BYTES = 2 ** 24;

const fingerprintSchema = z.object({
  count: z.int(),
  names: z.string(),
  files: z.array(z.tuple([z.string(), z.string()]).readonly()).readonly(),
});

const inputsSchema = z.object({
  version: z.literal(1),
  build: z.string(),
  node: z.string(),
  /** The number of processes of real peers, if it was set. */
  processes: z.int().min(1).nullable(),
  /** The working folder of a script. */
  working: z.string().optional(),
  /** The run's own files of settings, by name. */
  settings: z.record(z.string(), fingerprintSchema),
  /** The user's files and folders that the run has read, by path. */
  files: z.record(z.string(), fingerprintSchema),
});

export type RunInputs = z.output<typeof inputsSchema>;

export interface InputsInit extends Pick<RunInputs, 'processes' | 'working'> {
  /** The names of files that are already in the folder. */
  readonly settings: readonly string[];
  readonly paths: readonly string[];
}

export async function writeInputs(folder: RunFolder, { settings, paths, ...rest }: InputsInit): Promise<void> {
  const fingerprints = (names: readonly string[], pathOf: (name: string) => string) =>
    Object.fromEntries(names.map((name) => [name, dataFingerprint(pathOf(name))]).filter(([, found]) => found));
  const inputs: RunInputs = {
    version: 1,
    build: BUILD,
    node: process.version,
    ...rest,
    settings: fingerprints(settings, (name) => folder.file(name)),
    files: fingerprints(paths, String),
  };
  await folder.write(INPUTS_FILE, `${JSON.stringify(inputs)}\n`);
}

/** Replaces one of a run's files of settings, and its fingerprint. */
export async function replaceSettings(folder: RunFolder, name: string, json: object): Promise<void> {
  await folder.writeJson(name, json);
  const inputs = readInputs(folder.path)!;
  const settings = { ...inputs.settings, [name]: dataFingerprint(folder.file(name)) };
  await folder.write(INPUTS_FILE, `${JSON.stringify({ ...inputs, settings })}\n`);
}

/** Returns null for the folder of a release that recorded none. Throws CONFIG_INVALID. */
export function readInputs(folder: string): RunInputs | null {
  const json = readSettings(folder, INPUTS_FILE);
  const inputs = json === null ? null : inputsSchema.safeParse(json).data;
  if (inputs !== undefined) return inputs;
  throw configError('the run', `${join(folder, INPUTS_FILE)} is damaged, or of a later release`, 'delete that file');
}

/** Returns the content of a JSON file in a run's folder, or null if there is none. Throws CONFIG_INVALID. */
export function readSettings(folder: string, name: string): unknown {
  const file = join(folder, name);
  const stats = statsOf(file);
  if (stats === null) return null;
  const unusable = (problem: string) => configError('the run', `${file} ${problem}`, 'restore it from a copy');
  if (!stats.isFile() || stats.size > MAX_SETTINGS_BYTES)
    throw unusable(`is not a file of at most ${MAX_SETTINGS_BYTES} bytes`);
  try {
    return JSON.parse(readFileSync(file, 'utf8').replace(/^\ufeff/, ''));
  } catch (error) {
    throw unusable(`cannot be read as JSON (${(error as Error).message})`);
  }
}

/**
 * Describes each setting and file that has changed since a run.
 *
 * @param moved The new paths of files, by their recorded ones.
 */
export function changedInputs(folder: string, inputs: RunInputs | null, moved = new Map<string, string>()): string[] {
  const { settings = {}, files = {} } = inputs ?? {};
  return [
    ...Object.entries(settings).flatMap(([name, recorded]) => dataDifference(recorded, join(folder, name)) ?? []),
    ...Object.entries(files).flatMap(([path, recorded]) => dataDifference(recorded, moved.get(path) ?? path) ?? []),
  ];
}

export interface Repetition {
  readonly isEqual: boolean;
  readonly text: string;
}

/**
 * Compares the results of a simulation with those of its repetition.
 *
 * @param changed The result of `changedInputs`.
 */
export async function compareRepetition(
  original: string,
  repeated: string,
  changed: readonly string[],
): Promise<Repetition> {
  const models = namesIn(join(original, 'replicas')).map((name) => join('replicas', name));
  const compared = ['events.jsonl', ...models].filter((name) => existsSync(join(original, name)));
  if (compared.length === 0) return { isEqual: true, text: `${original} has no results to compare with.` };
  const differing: string[] = [];
  for (const name of compared) {
    // Stored simulations may have `peer-K.mur` for `K.mur`.
    const counterpart = name.replace('peer-', '');
    if ((await digestOf(join(original, name))) !== (await digestOf(join(repeated, counterpart)))) differing.push(name);
  }
  if (differing.length === 0) return { isEqual: true, text: `The result is equal to the bit to that in ${original}.` };
  const causes = changed.length > 0 ? changed : changedSoftware(readInputs(original));
  const what = differing.some((name) => models.includes(name)) ? 'The models differ' : 'The events differ';
  const why = causes.length > 0 ? `because ${formatList([...causes])}` : 'although the recorded inputs are unchanged';
  return { isEqual: false, text: `${what} from those in ${original}, ${why}.` };
}

function changedSoftware(inputs: RunInputs | null): string[] {
  if (inputs === null) return ['that run is of an earlier release'];
  return [
    ...(inputs.build === BUILD ? [] : [`Murmuration was ${inputs.build} and is ${BUILD}`]),
    ...(inputs.node === process.version ? [] : [`Node was ${inputs.node} and is ${process.version}`]),
  ];
}

async function digestOf(file: string): Promise<string | null> {
  if (!existsSync(file)) return null;
  const hash = createHash('sha256');
  const input = createReadStream(file);
  if (!file.endsWith('.jsonl')) for await (const chunk of input) hash.update(chunk);
  // A warning about a scenario's settings is not repeated, because the folder has only those that had an effect.
  else for await (const line of createInterface({ input })) if (!line.includes('"SETTINGS_IGNORED"')) hash.update(line);
  return hash.digest('hex');
}
