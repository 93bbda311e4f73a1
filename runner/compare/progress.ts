import { formatBytes, formatList, formatSeconds } from '../../src/support/format.ts';
import type { ProgressOutput } from '../local/progress-output.ts';
import { sum } from '../results/report/over-peers.ts';
import { formatLogged } from '../results/summary/logged-values.ts';

/** Prints one line per finished run, with an estimate of the remaining time. */
export class Progress {
  readonly #output: ProgressOutput;
  readonly #jobs: number;
  readonly #estimates: (() => number)[] = [];
  #finished = 0;
  #trained = 0;
  #trainedMs = 0;

  /** @param jobs How many runs are made at once. */
  constructor(output: ProgressOutput, jobs = 1) {
    this.#output = output;
    this.#jobs = jobs;
  }

  /** Adds a source of runs. `remaining` estimates how many of them have not been reported yet. */
  expect(remaining: () => number): void {
    this.#estimates.push(remaining);
  }

  /** @param source The run's duration in milliseconds, unless it was reused. */
  report(label: string, result: string, source: number | 'cached'): void {
    const remaining = Math.max(0, sum(this.#estimates.map((estimate) => Math.max(0, estimate()))) - 1);
    this.#finished++;
    if (typeof source === 'number') {
      this.#trained++;
      this.#trainedMs += source;
    }
    const leftMs = (Math.ceil(remaining / this.#jobs) * this.#trainedMs) / this.#trained;
    const left = leftMs > 0 ? `, about ${formatSeconds(leftMs / 1000)} left` : '';
    const origin = typeof source === 'number' ? '' : ', reused from an earlier run';
    this.#output.write(`${label}: ${result}${origin} (${this.#finished} of ${this.#finished + remaining}${left})\n`);
  }

  reportFailure(label: string): void {
    this.#output.write(`${label}: failed\n`);
  }
}

export function reachedText(seconds: number | null, bytes: number | null): string {
  return seconds === null ? 'missed the target' : `${formatSeconds(seconds)}, ${formatBytes(bytes)}`;
}

export function completedText(seconds: number, finalScores: readonly (number | null)[]): string {
  const scores = finalScores.length === 1 ? 'a final score' : 'final scores';
  return `${scores} of ${formatList(finalScores.map(formatLogged))} after ${formatSeconds(seconds)}`;
}
