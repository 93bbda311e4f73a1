import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { availableParallelism } from 'node:os';
import { delimiter, resolve } from 'node:path';
import { promisify } from 'node:util';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';

const MAX_OUTPUT_BYTES = 1 << 26;
/** Each run may hold a data set or a language model in memory. */
const MAX_PARALLEL_RUNS = 4;

/** Runs a command that imports the checkout's Python package, and returns its standard output. Throws if it fails. */
export async function outputOf(
  [program, ...args]: readonly string[],
  variables: NodeJS.ProcessEnv = {},
): Promise<string> {
  const PYTHONPATH = [resolve('python/src'), process.env['PYTHONPATH']].filter(Boolean).join(delimiter);
  const env = { ...process.env, PYTHONPATH, ...variables };
  return (await promisify(execFile)(program!, args, { env, maxBuffer: MAX_OUTPUT_BYTES })).stdout;
}

/** Returns the start of a command that runs copies of a script as one swarm. */
export function execCommand(peers: number, out: string, ...flags: readonly string[]): string[] {
  const { module, execArgv } = ownPeerCommand();
  return [process.execPath, ...execArgv, module, 'exec', `--peers=${peers}`, `--out=${out}`, ...flags, '--'];
}

/** Saves a command's output in a file, unless the file exists. */
export async function cacheOutput(file: string, command: readonly string[], env?: NodeJS.ProcessEnv): Promise<void> {
  if (existsSync(file)) return;
  console.log(command.join(' '));
  await writeFile(file, await outputOf(command, env));
}

/** Runs an action on each item, with one in progress per core. */
export async function onAllCores<T>(items: readonly T[], action: (item: T) => Promise<void>): Promise<void> {
  const queue = [...items];
  const work = async () => {
    while (queue.length > 0) await action(queue.shift()!);
  };
  await Promise.all(Array.from({ length: Math.min(MAX_PARALLEL_RUNS, availableParallelism()) }, work));
}

/** Returns the JSON objects in a cached output, or none if the file does not exist. */
export async function readCachedOutput<T>(file: string): Promise<T[]> {
  return existsSync(file) ? jsonLines(await readFile(file, 'utf8')) : [];
}

/** Returns the JSON objects in a command's output. Lines may have the `[0] ` prefix of `murmur exec`. */
export function jsonLines<T>(output: string): T[] {
  return [...output.matchAll(/^(?:\[\d+\] )?(\{".*\})\s*$/gm)].map(([, json]) => JSON.parse(json!));
}
