import { existsSync } from 'node:fs';
import { readdir, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import * as z from 'zod';
import { scriptWorkload } from '../../loop/results/script-workload.ts';
import { ownLoopRunSchema } from '../../runner/events/event-schema.ts';
import { readMetricsToken, TOKEN_VARIABLE } from '../../runner/keys/metrics-token.ts';
import type { Launch } from '../../runner/launch/launch.ts';
import { RECORD_FILE } from '../../runner/launch/launch-record.ts';
import { reasonOf } from '../../runner/launch/remote-folder.ts';
import { readLogs } from '../../runner/results/logs/merge-logs.ts';
import { jsonIn } from '../../runner/results/logs/read-log.ts';
import { EVENTS_PATH } from '../../runner/results/sinks/http-endpoint.ts';
import { FollowedRun } from '../../runner/results/watch/followed-run.ts';
import { configError } from '../../src/support/errors.ts';
import { type Clock, sleep } from '../../src/system/clock.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { trainerWorkload } from '../../trainer/results/trainer-workload.ts';
import { parseManifest, readManifest } from '../../trainer/run/manifest-file.ts';
import { printNotice } from '../output.ts';
import { openLaunch } from './open-launch.ts';

/** How often a followed file is checked for new data. */
const POLL_INTERVAL_MS = 500;
/** How often a launched run's hosts or its scheduler are asked. */
const LAUNCH_POLL_MS = 5_000;
/** The most bytes read from a file at once. */
const CHUNK_BYTES = 2 ** 24;

/** Returns the most recently started run in an output folder. Throws CONFIG_INVALID if there is none. */
export async function newestRun(folder: string): Promise<string> {
  const names = await readdir(folder).catch(() => []);
  const begun = await Promise.all(
    names.map(async (name) => {
      const path = join(folder, name);
      const manifest = await stat(join(path, 'manifest.json')).catch(() => null);
      const record = await stat(join(path, RECORD_FILE)).catch(() => null);
      const events = await stat(join(path, 'events.jsonl')).catch(() => null);
      // Some file systems do not record when a file was created.
      const atMs = (manifest ?? record)?.mtimeMs ?? (events?.birthtimeMs || events?.mtimeMs);
      return atMs === undefined ? [] : [{ path, atMs }];
    }),
  );
  const newest = begun.flat().sort((one, other) => other.atMs - one.atMs)[0];
  if (newest !== undefined) return newest.path;
  const hint = "give a run's folder, or the HOST:PORT of a peer started with --metrics PORT";
  throw configError('run', `there is no run in ${folder}`, hint);
}

/**
 * Opens a run's folder, or the event log of a user's own training loop, and returns the file to follow. Throws
 * CONFIG_INVALID.
 */
export async function runAt(path: string): Promise<{ readonly run: FollowedRun; readonly file: string }> {
  const file = (await stat(path).catch(() => null))?.isFile() ? path : join(path, 'events.jsonl');
  const manifestFile = join(path, 'manifest.json');
  if (!existsSync(manifestFile) && (await isOwnLoopLog(file))) {
    return { run: new FollowedRun(basename(resolve(path)), scriptWorkload(null)), file };
  }
  const manifest = await readManifest(manifestFile);
  return { run: new FollowedRun(manifest.name, trainerWorkload(manifest)), file };
}

/** Opens a launch whose events are not all on this machine yet. Returns null for any other run. Throws CONFIG_INVALID. */
export async function launchAt(path: string): Promise<{ readonly run: FollowedRun; readonly launch: Launch } | null> {
  if (!existsSync(join(path, RECORD_FILE))) return null;
  const launch = await openLaunch(path);
  if (launch.hasEnded && launch.status().isFetched) return null;
  return { run: new FollowedRun(basename(resolve(path)), launch.workload, launch.metrics), launch };
}

/** Reads a launch's journals until it has ended or `signal` aborts. Unlike `attach`, this changes nothing. */
export async function followLaunch(launch: Launch, run: FollowedRun, clock: Clock, signal: AbortSignal): Promise<void> {
  await using _ = launch;
  for (let trouble = ''; !signal.aborted; await sleep(clock, LAUNCH_POLL_MS, signal)) {
    const problem = await launch.refresh().then(() => '', reasonOf);
    if (problem !== '' && problem !== trouble) printNotice(`cannot reach the run (${problem}); trying again`);
    trouble = problem;
    run.isOver = launch.hasEnded;
    if (run.isOver) return;
  }
}

/** An empty log counts, because its peers may still be starting. */
async function isOwnLoopLog(file: string): Promise<boolean> {
  const [log] = await readLogs([file]).catch(() => []);
  if (log === undefined) return false;
  if (log.events.length === 0) return log.foreignLines === 0;
  return log.events.some(({ event }) => event.type === 'listening' && event.run !== undefined);
}

const ownLoopHeaderSchema = z.object({ run: ownLoopRunSchema });

/** Opens the run that the first line of a peer's event stream describes. Throws CONFIG_INVALID. */
export function runOfHeader(address: string, header: string): FollowedRun {
  const ownLoop = ownLoopHeaderSchema.safeParse(jsonIn(header)).data;
  if (ownLoop !== undefined) return new FollowedRun(ownLoop.run.name, scriptWorkload(null));
  const manifest = parseManifest(address, header);
  return new FollowedRun(manifest.name, trainerWorkload(manifest));
}

/** Yields a file's content and anything appended later, like `tail -f`, until `signal` aborts. */
export async function* followFile(file: string, clock: Clock, signal: AbortSignal): AsyncIterable<Buffer> {
  for (let from = 0; !signal.aborted;) {
    const found = await nodeDisk.open(file);
    while (found !== null && from < found.size) {
      const chunk = found.read(from, Math.min(CHUNK_BYTES, found.size - from));
      from += chunk.length;
      yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    }
    await sleep(clock, POLL_INTERVAL_MS, signal);
  }
}

/** Yields the event stream of the peer at `host:port`, header first. Throws CONFIG_INVALID if it is unreachable. */
export async function* peerEventStream(address: string, signal: AbortSignal): AsyncIterable<Buffer> {
  const headers = { authorization: `Bearer ${await readMetricsToken()}` };
  let answer: Response;
  try {
    answer = await fetch(`http://${address}${EVENTS_PATH}`, { signal, headers });
    if (!answer.ok && answer.status !== 401) throw new Error(`status ${answer.status}`);
  } catch (error) {
    if (signal.aborted) return;
    const { cause, message } = error as Error & { cause?: Error };
    const problem = `cannot read events from ${address} (${cause?.message ?? message})`;
    const hint = 'start the peer with --metrics PORT; from another machine, forward that port with ssh -L';
    throw configError('address', problem, hint);
  }
  if (!answer.ok) {
    const hint = `set ${TOKEN_VARIABLE} to the one in ~/.config/murmuration/metrics.token on its machine`;
    throw configError('address', `the peer at ${address} has another token`, hint);
  }
  try {
    for await (const chunk of answer.body!) yield Buffer.from(chunk);
  } catch (error) {
    // `fetch` throws a TypeError if the peer disconnects. The events received so far remain valid.
    if (!signal.aborted && (error as Error).name !== 'TypeError') throw error;
  }
}
