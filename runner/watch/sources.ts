import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../src/support/clock.ts';
import { sleep } from '../../src/support/clock.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { EVENTS_PATH } from '../sinks/http-endpoint.ts';

/** How often a followed file is checked for new data. */
const POLL_INTERVAL_MS = 500;
/** The most bytes read from a file at once. */
const CHUNK_BYTES = 2 ** 24;

/** Returns the most recently started run in an output folder. Throws CONFIG_INVALID if there is none. */
export async function newestRun(folder: string): Promise<string> {
  const names = await readdir(folder).catch(() => []);
  const begun = await Promise.all(
    names.map(async (name) => {
      const path = join(folder, name);
      const found = await stat(join(path, 'manifest.json')).catch(() => null);
      return found === null ? [] : [{ path, atMs: found.mtimeMs }];
    }),
  );
  const newest = begun.flat().sort((one, other) => other.atMs - one.atMs)[0];
  if (newest !== undefined) return newest.path;
  const hint = "give a run's folder, or the HOST:PORT of a peer started with --metrics PORT";
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'run', problem: `there is no run in ${folder}`, hint });
}

/** Yields a file's content and anything appended later, like `tail -f`, until `signal` aborts. */
export async function* followFile(file: string, clock: Clock, signal: AbortSignal): AsyncIterable<Buffer> {
  for (let from = 0; !signal.aborted; ) {
    const found = await nodeDisk.open(file);
    while (found !== null && from < found.size) {
      const chunk = found.read(from, Math.min(CHUNK_BYTES, found.size - from));
      from += chunk.length;
      yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    }
    await sleep(clock, POLL_INTERVAL_MS, signal);
  }
}

/** Yields the event stream of the peer at `host:port`, manifest first. Throws CONFIG_INVALID if it is unreachable. */
export async function* peerEventStream(address: string, signal: AbortSignal): AsyncIterable<Buffer> {
  let answer: Response;
  try {
    answer = await fetch(`http://${address}${EVENTS_PATH}`, { signal });
    if (!answer.ok) throw new Error(`status ${answer.status}`);
  } catch (error) {
    if (signal.aborted) return;
    const { cause, message } = error as Error & { cause?: Error };
    const problem = `cannot read events from ${address} (${cause?.message ?? message})`;
    const hint = 'start the peer with --metrics PORT and check that the port is reachable';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'address', problem, hint });
  }
  try {
    for await (const chunk of answer.body!) yield Buffer.from(chunk);
  } catch (error) {
    // `fetch` throws a TypeError if the peer disconnects. The events received so far remain valid.
    if (!signal.aborted && (error as Error).name !== 'TypeError') throw error;
  }
}
