import { appendFileSync, existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';

/** The outcome of a vitest file's tests of one suite, of a pytest test, or of a command. */
export interface Outcome {
  readonly name: string;
  readonly passed: number;
  readonly skipped: number;
  /** One line for each failure. */
  readonly failures: readonly string[];
  /** Includes the time of child processes. */
  readonly cpuSeconds?: number;
}

/**
 * The outcomes of a run as JSON lines, from which `--resume` continues. Vitest's reporter and
 * python/tests/journal.py append to the same file.
 */
export class Journal {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
    mkdirSync(dirname(path), { recursive: true });
  }

  add(outcome: Outcome): void {
    appendFileSync(this.path, `${JSON.stringify(outcome)}\n`);
  }

  /** Returns the latest outcome of each name. */
  outcomes(): Outcome[] {
    const lines = existsSync(this.path) ? readFileSync(this.path, 'utf8').split('\n').slice(0, -1) : [];
    const all = lines.map((line): Outcome => JSON.parse(line));
    return [...new Map(all.map((outcome) => [outcome.name, outcome])).values()];
  }

  names(): Set<string> {
    return new Set(this.outcomes().map(({ name }) => name));
  }

  /** Forgets whatever has failed or was skipped, so that it runs again. */
  keepPassed(): void {
    const passed = this.outcomes().filter(({ skipped, failures }) => skipped + failures.length === 0);
    this.clear();
    for (const outcome of passed) this.add(outcome);
  }

  clear(): void {
    rmSync(this.path, { force: true });
  }
}
