import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { medianScores } from '../../report/plots/score.ts';
import type { ScenarioOutcome } from '../run-scenario.ts';
import type { SentBy } from './peer-hosts.ts';

const measured = z.number().nullable();
const curve = z.array(z.strictObject({ x: z.number(), y: z.number() }));

const schema = z.strictObject({
  /** A hash of all settings that determine the run. */
  setting: z.string(),
  seed: z.number(),
  /** The time to reach the target, including loading, or null if it was missed. */
  seconds: measured,
  /** The part of `seconds` before the first step. Missing in older files. */
  loadingSeconds: measured.default(null),
  bytes: measured,
  samples: measured,
  /** The median score across peers, in the target's metric. */
  finalScore: measured,
  samplesPerSecond: measured,
  /** The curves of the median score. */
  byTime: curve,
  byBytes: curve,
});

/** The results of one run in a comparison. */
export type ComparedRun = z.output<typeof schema> & {
  /** Set if the results were extrapolated from other runs instead of measured. */
  readonly follows?: true;
};

/** The measurements of a run, without its identity. */
export type Measures = Omit<ComparedRun, 'setting' | 'seed' | 'follows'>;

/** The time from the first step to the target, by which runs are compared. Null if the target was missed. */
export function trainingSecondsOf({ seconds, loadingSeconds }: Measures): number | null {
  return seconds === null ? null : seconds - (loadingSeconds ?? 0);
}

/** The results file in a run's folder. It lets an interrupted comparison resume. */
export const COMPARED_FILE = 'compared.json';

/** @param sentBy the byte counter of the network interfaces, or null to use the peers' own counts */
export function measuresOf({ summary, metrics, startedAtMs }: ScenarioOutcome, sentBy: SentBy | null): Measures {
  const { timeToTargetSeconds: seconds } = summary;
  return {
    seconds,
    loadingSeconds: metrics.trainingFromMs && (metrics.trainingFromMs - startedAtMs) / 1000,
    bytes: sentBy === null || seconds === null ? summary.bytes.sentToTarget : sentBy(startedAtMs + 1000 * seconds),
    samples: summary.samplesToTarget,
    finalScore: summary.finalScore?.median ?? null,
    samplesPerSecond: summary.samplesPerSecond,
    byTime: medianScores(metrics, ({ atMs }) => (atMs - startedAtMs) / 1000),
    byBytes: medianScores(metrics, ({ swarmBytesSent }) => swarmBytesSent),
  };
}

/** Looks in the subfolders of `folder` for a finished run with this setting. Returns null if there is none. */
export async function findRun(folder: string, setting: string): Promise<ComparedRun | null> {
  for (const name of await readdir(folder).catch(() => [])) {
    const text = await readFile(join(folder, name, COMPARED_FILE), 'utf8').catch(() => null);
    const run = text === null ? null : parsed(text);
    if (run?.setting === setting) return run;
  }
  return null;
}

/** Returns null for an invalid or incompatible file, so that the run is repeated. */
function parsed(text: string): ComparedRun | null {
  try {
    return schema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}
