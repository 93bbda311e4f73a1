import { formatBytes, formatSeconds } from '../../src/support/format.ts';
import type { ProgressOutput } from '../sinks/live-view.ts';
import { formatLogged } from '../summary/logged-values.ts';

/** Prints one line per finished run, with an estimate of the remaining time. */
export class Progress {
  readonly #output: ProgressOutput;
  #expected = 0;
  #finished = 0;
  #trained = 0;
  #trainedMs = 0;

  constructor(output: ProgressOutput) {
    this.#output = output;
  }

  /** Adds to the total. Runs that are skipped count as negative. */
  expect(runs: number): void {
    this.#expected += runs;
  }

  /** @param source The run's duration in milliseconds, or why it took none. */
  report(label: string, result: string, source: number | 'cached' | 'extrapolated'): void {
    this.#finished++;
    if (typeof source === 'number') {
      this.#trained++;
      this.#trainedMs += source;
    }
    const leftMs = ((this.#expected - this.#finished) * this.#trainedMs) / this.#trained;
    const left = leftMs > 0 ? `, about ${formatSeconds(leftMs / 1000)} left` : '';
    const origin = typeof source === 'number' ? '' : `, ${source === 'cached' ? 'reused from an earlier run' : source}`;
    this.#output.write(`${label}: ${result}${origin} (${this.#finished} of ${this.#expected}${left})\n`);
  }
}

export function reachedText(seconds: number | null, bytes: number | null): string {
  return seconds === null ? 'missed the target' : `${formatSeconds(seconds)}, ${formatBytes(bytes)}`;
}

export function completedText(seconds: number, finalScore: number | null): string {
  return `a final score of ${formatLogged(finalScore)} after ${formatSeconds(seconds)}`;
}
