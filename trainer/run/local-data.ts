import { realpath } from 'node:fs/promises';
import { dirname, isAbsolute, relative, resolve, sep } from 'node:path';
import { statsOf } from '../../runner/local/file-stamps.ts';
import { configError } from '../../src/support/errors.ts';
import { dataSourceOf } from '../data/data-sources.ts';
import { isDownloaded } from '../data/load.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { tokenizerCandidates } from '../data/text/text.ts';
import type { Manifest } from '../manifest.ts';

/** What the joining user allows the peer to read. */
export interface DataChoices {
  readonly data?: string | undefined;
  readonly testData?: string | undefined;
  readonly download?: boolean | undefined;
}

type Data = Manifest['data'];

/**
 * Replaces the paths in a fetched manifest with the user's own. The manifest may name no file and cause no download
 * that the user did not choose. Throws CONFIG_INVALID.
 */
export async function withChosenData(fetched: Data, choices: DataChoices): Promise<Data> {
  refuseEmptyPath('--data', choices.data);
  refuseEmptyPath('--test-data', choices.testData);
  const { testPath, paths: _, ...rest } = fetched;
  const data = { ...rest, path: choices.data === undefined ? null : resolve(choices.data) };
  if (data.path === null && dataSourceOf(data.kind).files !== null) {
    const hint = 'pass --data with the path of your copy';
    if (fetched.path !== null || !isDownloaded(data))
      throw configError('--data', `the run trains on ${data.kind} files`, hint);
    if (!choices.download)
      throw configError('--data', `the run trains on ${data.kind}`, `${hint}, or allow --download`);
  }
  if (testPath !== undefined && choices.testData === undefined) {
    throw configError('--test-data', 'the run has a shared test set', 'pass --test-data with the path of your copy');
  }
  await requireTokenizerBesideData(data);
  return choices.testData === undefined ? data : { ...data, testPath: resolve(choices.testData) };
}

/** The tokenizer's path is part of the run's digest, so it cannot be replaced. It must lead into the data folder. */
async function requireTokenizerBesideData({ tokens, path }: Data): Promise<void> {
  if (tokens === undefined || tokens === 'characters' || tokens === 'bytes' || path === null) return;
  const folder = await realpath(statsOf(path)?.isFile() ? dirname(path) : path).catch(() => path);
  for (const candidate of tokenizerCandidates(tokens, path)) {
    if (!statsOf(candidate)?.isFile()) continue;
    const inside = relative(folder, await realpath(candidate));
    if (inside.split(sep)[0] !== '..' && !isAbsolute(inside)) return;
    break;
  }
  const problem = `the run reads the tokenizer ${tokens}, which is not in the folder of your data`;
  throw configError('--data', problem, 'put it there, or get the manifest and start with murmur peer');
}
