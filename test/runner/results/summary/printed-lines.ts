import { finalLines } from '../../../../runner/results/summary/summary-lines.ts';
import type { TrainerExtras } from '../../../../trainer/results/trainer-lines.ts';
import type { Summary } from '../../../../trainer/results/trainer-summary.ts';
import { trainerWorkload } from '../../../../trainer/results/trainer-workload.ts';
import { manifest } from '../logs/swarm-logs.ts';

/** The lines that a run of the built-in trainer prints at its end. They depend on its summary alone. */
export function printedLines(summary: Summary, extras: TrainerExtras = {}) {
  return finalLines({ workload: trainerWorkload(manifest, extras), summary }, 'report.html');
}
