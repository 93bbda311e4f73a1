import { formatBytes, formatList, formatSeconds } from '../../src/support/format.ts';
import type { ProgressOutput } from '../local/progress-output.ts';
import { formatLogged } from '../results/summary/logged-values.ts';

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

  /** Sets how many runs are still to come, including the next one. */
  expectRemaining(runs: number): void {
    this.#expected = this.#finished + runs;
  }

  /** Adds to them. */
  expectMore(runs: number): void {
    this.#expected += runs;
  }

  /** @param source The run's duration in milliseconds, unless it was reused. */
  report(label: string, result: string, source: number | 'cached'): void {
    this.#finished++;
    if (typeof source === 'number') {
      this.#trained++;
      this.#trainedMs += source;
    }
    const leftMs = ((this.#expected - this.#finished) * this.#trainedMs) / this.#trained;
    const left = leftMs > 0 ? `, about ${formatSeconds(leftMs / 1000)} left` : '';
    const origin = typeof source === 'number' ? '' : ', reused from an earlier run';
    this.#output.write(`${label}: ${result}${origin} (${this.#finished} of ${this.#expected}${left})\n`);
  }
}

export function reachedText(seconds: number | null, bytes: number | null): string {
  return seconds === null ? 'missed the target' : `${formatSeconds(seconds)}, ${formatBytes(bytes)}`;
}

export function completedText(seconds: number, finalScores: readonly (number | null)[]): string {
  const scores = finalScores.length === 1 ? 'a final score' : 'final scores';
  return `${scores} of ${formatList(finalScores.map(formatLogged))} after ${formatSeconds(seconds)}`;
}
