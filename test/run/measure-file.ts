/** A setup file of vitest, which hands each test file's CPU time to the reporter. */
import { afterAll } from 'vitest';
import { cpuSecondsOfProcessTree } from './cpu-time.ts';

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

const before = cpuSecondsOfProcessTree();

// biome-ignore lint/correctness/noEmptyPattern: vitest requires this pattern for a hook without fixtures.
afterAll(({}, file) => {
  file.meta.cpuSeconds = cpuSecondsOfProcessTree() - before;
});
