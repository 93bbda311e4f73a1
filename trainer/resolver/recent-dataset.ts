import { isDeepStrictEqual } from 'node:util';
import { fileStamps, statsOf } from '../../runner/local/file-stamps.ts';
import type { DataSpec } from '../data/data-source.ts';
import type { Dataset } from '../data/dataset.ts';
import { isLargeData } from '../machine/large-data.ts';

/** The steps of a run's preparation follow each other within this time. After it, the memory is needed for training. */
const KEPT_MS = 2_000;

interface Recent {
  readonly key: unknown;
  readonly task: DataSpec['task'];
  readonly dataset: Dataset;
  readonly expiry: NodeJS.Timeout;
}

let recent: Recent | undefined;

/** Calls `open`, unless it has just opened the same large file in the same way. Preparing a run asks for it several times. */
export async function reuseRecent(data: DataSpec, seed: number, open: () => Promise<Dataset>): Promise<Dataset> {
  const { task, ...fields } = data;
  const hasOtherFiles = data.testPath !== undefined || data.tokens !== undefined;
  if (hasOtherFiles || !isLargeData(data) || !statsOf(data.path!)?.isFile()) return open();
  const given = Object.entries(fields).filter(([, value]) => value !== undefined);
  const key = [Object.fromEntries(given), seed, fileStamps([data.path!])];
  // Naming the task that has been inferred changes nothing.
  if (recent && isDeepStrictEqual(key, recent.key) && [recent.task, recent.dataset.task].includes(task)) {
    recent.expiry.refresh();
    return recent.dataset;
  }
  forget();
  const dataset = await open();
  recent = { key, task, dataset, expiry: setTimeout(forget, KEPT_MS).unref() };
  return dataset;
}

function forget(): void {
  clearTimeout(recent?.expiry);
  recent = undefined;
}
