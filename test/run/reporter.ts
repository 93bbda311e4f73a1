import type { Reporter, TestCase, TestModule } from 'vitest/node';
import type { Journal } from './journal.ts';
import { type Suite, suiteOf, suitesIn, testFiles } from './suites.ts';

const nameOf = (file: string, suite: Suite) => `${file} (${suite})`;

/** Records each finished file in the journal. A test that this machine cannot run counts as a failure. */
export class JournalReporter implements Reporter {
  readonly #journal: Journal;
  readonly #suites: readonly Suite[];
  readonly #allowsSkips: boolean;
  readonly #recorded: string[] = [];

  constructor(journal: Journal, suites: readonly Suite[], allowsSkips: boolean) {
    this.#journal = journal;
    this.#suites = suites;
    this.#allowsSkips = allowsSkips;
  }

  /** Returns the files that have no tests of the selected suites, or have passed them already. */
  filesToSkip(): string[] {
    const done = this.#journal.names();
    return testFiles().filter((file) => this.#selectedIn(file).every((suite) => done.has(nameOf(file, suite))));
  }

  onTestModuleEnd(module: TestModule): void {
    const file = module.relativeModuleId;
    const tests = [...module.children.allTests()];
    const known = suitesIn(file);
    const problems = [
      ...[module, ...module.children.allSuites()].flatMap((each) => each.errors()).map(({ message }) => message),
      ...tests
        .filter(({ tags }) => !known.includes(suiteOf(tags)))
        .map(({ fullName }) => `test/run/suites.ts cannot find the tag of "${fullName}" in the source`),
    ];
    const suites = this.#selectedIn(file);
    const cpuSeconds = (module.meta().cpuSeconds ?? 0) / suites.length;
    for (const suite of suites) {
      const own = tests.filter(({ tags }) => suiteOf(tags) === suite);
      const count = (state: string) => own.filter((test) => test.result().state === state).length;
      const failures = [...problems, ...own.flatMap((test) => this.#failureOf(test) ?? [])];
      const name = nameOf(file, suite);
      this.#journal.add({ name, passed: count('passed'), skipped: count('skipped'), failures, cpuSeconds });
      if (failures.length === 0) this.#recorded.push(name);
    }
  }

  /** An unhandled error may come from any file of a shared worker, so a resumed run has to repeat them all. */
  onTestRunEnd(_: readonly TestModule[], unhandledErrors: readonly unknown[]): void {
    if (unhandledErrors.length === 0) return;
    for (const name of this.#recorded) this.#journal.add({ name, passed: 0, skipped: 1, failures: [] });
  }

  #selectedIn(file: string): Suite[] {
    return suitesIn(file).filter((suite) => this.#suites.includes(suite));
  }

  #failureOf(test: TestCase): string | null {
    const result = test.result();
    if (result.state === 'failed') return `${test.fullName}: ${result.errors[0]?.message}`;
    if (result.state === 'pending') return `${test.fullName}: did not finish`;
    if (result.state === 'passed' || this.#allowsSkips) return null;
    return `${test.fullName}: ${result.note ?? 'this machine cannot run it'}; pass --allow-skips to accept that`;
  }
}
