import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { medianScores } from '../report/plots/score.ts';
import type { ScenarioOutcome } from '../run-scenario.ts';
import type { SentBy } from './peer-hosts.ts';

const measured = z.number().nullable();
const curve = z.array(z.strictObject({ x: z.number(), y: z.number() }));

const schema = z.strictObject({
  /** What stands for all that the run follows from. */
  setting: z.string(),
  seed: z.number(),
  /** To the target; null where it was missed. */
  seconds: measured,
  /** Of these, before the first step; runs of former versions do not tell. */
  loadingSeconds: measured.default(null),
  bytes: measured,
  samples: measured,
  /** Median of the peers, in the target's metric. */
  finalScore: measured,
  samplesPerSecond: measured,
  /** How the median of the peers scored. */
  byTime: curve,
  byBytes: curve,
});

/** What a comparison keeps of one run. */
export type ComparedRun = z.output<typeof schema> & {
  /** It was not made, but follows from others. */
  readonly follows?: true;
};

/** What was measured, whatever was run. */
export type Measures = Omit<ComparedRun, 'setting' | 'seed' | 'follows'>;

/** In the folder of the run: with it a comparison that was stopped goes on where it stood. */
export const COMPARED_FILE = 'compared.json';

/** @param sentBy counts at the interfaces; null leaves it to what peers say that they sent */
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

/** The run of this setting that is in one of a folder's own folders; null where there is none. */
export async function findRun(folder: string, setting: string): Promise<ComparedRun | null> {
  for (const name of await readdir(folder).catch(() => [])) {
    const text = await readFile(join(folder, name, COMPARED_FILE), 'utf8').catch(() => null);
    const run = text === null ? null : parsed(text);
    if (run?.setting === setting) return run;
  }
  return null;
}

/** What another version or hand has written is run anew. */
function parsed(text: string): ComparedRun | null {
  try {
    return schema.parse(JSON.parse(text));
  } catch {
    return null;
  }
}
