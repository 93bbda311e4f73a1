import { isFailure } from '../../src/support/errors.ts';
import type { PreparedRun } from '../run/prepared-run.ts';
import { runPrepared, type ScenarioComponents } from '../run/run-scenario.ts';
import { type Measures, measuresOf } from './compared-run.ts';
import type { SentBy } from './peer-hosts.ts';

/** One run of a comparison, as plain data. */
export interface Cell {
  readonly run: PreparedRun;
  /** The folder in which the run's folder is created, and the name of the latter. */
  readonly out: string;
  readonly name: string;
}

export interface MeasuredRun {
  readonly folder: string;
  readonly measures: Measures;
}

/** Trains once, without the live table. Returns null if interrupted. */
export async function measuredRun(
  components: Omit<ScenarioComponents, 'progress'>,
  { run, out, name }: Cell,
  sentBy: SentBy | null,
): Promise<MeasuredRun | null> {
  const outcome = await runPrepared({ ...components, progress: { write() {} } }, run, {
    out,
    name,
    checkpoints: false,
  });
  const { ending, folder } = outcome;
  if (ending.kind === 'interrupted') return null;
  // A diverged run counts as a miss, not as an error.
  if (ending.kind === 'failed' && !isFailure(ending.error, 'TRAINING_DIVERGED')) throw ending.error;
  return { folder, measures: measuresOf(outcome, run.manifest, sentBy) };
}
