import { formatBytes, formatSeconds } from '../../src/support/format.ts';
import type { ProgressOutput } from '../sinks/live-view.ts';
import type { ComparedRun } from './compared-run.ts';

/** A line for every run that is over, and how long the others will take. */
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

  /** Of a run that could change nothing. */
  leaveOut(): void {
    this.#all--;
  }

  /** @param tookMs null of a run that was not made now */
  tell(label: string, { seconds, bytes, follows }: ComparedRun, tookMs: number | null): void {
    this.#over++;
    if (tookMs !== null) {
      this.#made++;
      this.#madeMs += tookMs;
    }
    const result = seconds === null ? 'missed the target' : `${formatSeconds(seconds)}, ${formatBytes(bytes)}`;
    const left = this.#all - this.#over;
    const rest =
      left > 0 && this.#made > 0 ? `, about ${formatSeconds((left * this.#madeMs) / this.#made / 1000)} left` : '';
    const kept = tookMs !== null ? '' : follows ? ', as it follows from others' : ', from before';
    this.#output.write(`${label}: ${result}${kept} (${this.#over} of ${this.#all}${rest})\n`);
  }
}
