import type { Reporter, TestModule } from 'vitest/node';
import { SELECTED, suiteOf } from './suites.ts';

/** Fails a run in which a test of the selected suites could not run on this machine. */
export class NoSkips implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const isAllowed = process.env['TEST_ALLOW_SKIPS'] === 'true';
    for (const test of modules.flatMap((module) => [...module.children.allTests()])) {
      const result = test.result();
      if (result.state !== 'skipped' || !SELECTED?.includes(suiteOf(test.tags))) continue;
      const place = `${test.module.relativeModuleId} > ${test.fullName}`;
      const hint = isAllowed ? '' : '; pass --allow-skips to accept that';
      console.error(`NOT RUN ${place}: ${result.note ?? 'this machine lacks a prerequisite'}${hint}`);
      if (!isAllowed) process.exitCode = 1;
    }
  }
}
