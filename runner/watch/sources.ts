import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { Clock } from '../../src/support/clock.ts';
import { sleep } from '../../src/support/clock.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { EVENTS_PATH } from '../sinks/http-endpoint.ts';

/** Between two looks for more in a file. */
const LOOK_EVERY_MS = 500;
/** Read at a time of a file that was there before. */
const CHUNK_BYTES = 2 ** 24;

/** The newest run of a folder that `murmur run` puts its own into. Throws CONFIG_INVALID. */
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
  const hint = 'name the folder of a run, or a peer that was started with --metrics PORT as HOST:PORT';
  throw new MurmurError({ code: 'CONFIG_INVALID', field: 'run', problem: `there is no run in ${folder}`, hint });
}

/** What a file has and gets, until `signal` aborts. */
export async function* growing(file: string, clock: Clock, signal: AbortSignal): AsyncIterable<Buffer> {
  for (let from = 0; !signal.aborted; ) {
    const found = await nodeDisk.open(file);
    while (found !== null && from < found.size) {
      const chunk = found.read(from, Math.min(CHUNK_BYTES, found.size - from));
      from += chunk.length;
      yield Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length);
    }
    await sleep(clock, LOOK_EVERY_MS, signal);
  }
}

/** What a peer tells at `host:port`, its manifest first. Throws CONFIG_INVALID where nobody answers. */
export async function* toldAt(address: string, signal: AbortSignal): AsyncIterable<Buffer> {
  let answer: Response;
  try {
    answer = await fetch(`http://${address}${EVENTS_PATH}`, { signal });
    if (!answer.ok) throw new Error(`status ${answer.status}`);
  } catch (error) {
    if (signal.aborted) return;
    const { cause, message } = error as Error & { cause?: Error };
    const problem = `no peer tells its events at ${address} (${cause?.message ?? message})`;
    const hint = 'start one with --metrics PORT, and see that the port can be reached';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: 'address', problem, hint });
  }
  try {
    for await (const chunk of answer.body!) yield Buffer.from(chunk);
  } catch (error) {
    // The peer is gone: what it has told stays.
    if (!signal.aborted && (error as Error).name !== 'TypeError') throw error;
  }
}
