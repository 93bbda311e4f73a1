import { randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { utimes } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { namesIn, statsOf } from '../../runner/local/file-stamps.ts';
import { jsonIn } from '../../runner/results/logs/read-log.ts';
import { saveFiles } from '../../src/system/save-files.ts';

/** The subfolder of a comparison with one record per run, so that no two processes write the same file. */
export const OUTPUTS_FOLDER = '.script-outputs';
/** A run touches its record at this interval. It counts as going on until it has missed ten. */
const HEARTBEAT_MS = 1_000;
const SILENCE_MS = 10 * HEARTBEAT_MS;

/** The start of a run that is going on or was killed, or else the paths and stamps of the files that it has written. */
const recordSchema = z.union([z.number(), z.array(z.tuple([z.string(), z.string()]))]);

/** Records which files the runs of a comparison write. */
export async function recordOutputs<T>(
  folder: string,
  run: () => Promise<T>,
  listWritten: () => [string, string][],
): Promise<T> {
  const file = join(folder, OUTPUTS_FOLDER, `${randomUUID()}.json`);
  const save = (record: z.output<typeof recordSchema>) =>
    saveFiles([[file, Buffer.from(JSON.stringify(record))]], { field: '--out', isOwn: true });
  await save(Date.now());
  // The next save reports a folder that cannot be written.
  const heartbeat = setInterval(() => utimes(file, new Date(), new Date()).catch(() => {}), HEARTBEAT_MS);
  try {
    return await run();
  } finally {
    clearInterval(heartbeat);
    await save(listWritten());
  }
}

/**
 * Returns a test of whether a run has written a file, given its stamp. An unfinished run has not listed its files, so all
 * that have changed while it ran count.
 */
export function readOutputs(folder: string): (path: string, stamp: string) => boolean {
  const listed = new Set<string>();
  const spans: { fromMs: number; untilMs: number }[] = [];
  for (const name of namesIn(join(folder, OUTPUTS_FOLDER)).filter((each) => each.endsWith('.json'))) {
    const file = join(folder, OUTPUTS_FOLDER, name);
    const record = recordSchema.safeParse(jsonIn(readFileSync(file, 'utf8'))).data ?? [];
    if (typeof record === 'number') spans.push({ fromMs: record, untilMs: statsOf(file)!.mtimeMs + SILENCE_MS });
    else for (const [path, stamp] of record) listed.add(`${stamp} ${path}`);
  }
  return (path, stamp) =>
    listed.has(`${stamp} ${path}`) ||
    spans.some(({ fromMs, untilMs }) => fromMs <= changedAtMs(stamp) && changedAtMs(stamp) <= untilMs);
}

/** See `fileStamps`. */
function changedAtMs(stamp: string): number {
  return Number(stamp.slice(stamp.lastIndexOf(' ')));
}
