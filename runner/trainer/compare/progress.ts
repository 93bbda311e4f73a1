import { formatBytes, formatSeconds } from '../../../src/support/format.ts';
import type { ProgressOutput } from '../../sinks/live-view.ts';
import { type ComparedRun, trainingSecondsOf } from './compared-run.ts';

/** Prints one line per finished run, with an estimate of the remaining time. */
export class Progress {
  readonly #output: ProgressOutput;
  #all: number;
  #over = 0;
  #made = 0;
  #madeMs = 0;

  constructor({ progress }: { readonly progress: ProgressOutput }, all: number) {
    this.#output = progress;
    this.#all = all;
  }

  /** Removes from the total a run that could not change the result. */
  skip(): void {
    this.#all--;
  }

  /** @param tookMs the run's duration, or null if it was reused or extrapolated */
  report(label: string, run: ComparedRun, tookMs: number | null): void {
    const { bytes, follows } = run;
    const seconds = trainingSecondsOf(run);
    this.#over++;
    if (tookMs !== null) {
      this.#made++;
      this.#madeMs += tookMs;
    }
    const result = seconds === null ? 'missed the target' : `${formatSeconds(seconds)}, ${formatBytes(bytes)}`;
    const left = this.#all - this.#over;
    const rest =
      left > 0 && this.#made > 0 ? `, about ${formatSeconds((left * this.#madeMs) / this.#made / 1000)} left` : '';
    const source = follows ? ', extrapolated' : ', reused from an earlier run';
    const kept = tookMs === null ? source : '';
    this.#output.write(`${label}: ${result}${kept} (${this.#over} of ${this.#all}${rest})\n`);
  }
}
