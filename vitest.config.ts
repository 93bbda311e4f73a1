import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { FileTimes } from './test/run/file-times.ts';
import { NoSkips } from './test/run/no-skips.ts';
import { filesOutside, SELECTED, TAGS } from './test/run/suites.ts';
import { plantedBugsPlugin } from './test/simulation/planted-bugs/plugin.ts';

/**
 * The larger suites leave idle time, which `npm test` fills with the project `virtual-time`. The core suite has little,
 * so its simulations run in the shared workers, which have compiled the engine already.
 */
const isCoreOnly = SELECTED?.join() === 'core';

/** Tests that wait for timeouts or slow links, and leave the processor idle meanwhile. */
const waiting = ['test/end-to-end/{homes,lan,launch-lost-host}.test.ts'];

/** Long simulations, whose results do not depend on their speed. */
const simulations = ['test/simulation/**/!(planted-bugs).test.ts', 'test/peer/forwarding/*.test.ts'];
const onVirtualTime = isCoreOnly ? [] : simulations;

/** Tests of real sockets and processes. Two run at a time. */
const onRealTime = [
  'test/end-to-end/*.test.ts',
  'test/bin/slurm.test.ts',
  'test/contract/network/*.test.ts',
  'test/protocols/transports/libp2p/*.test.ts',
  'test/protocols/snapshot/transfer-over-libp2p.test.ts',
  'test/peer/{peer,rogue-node}.test.ts',
];

/**
 * Tests that leave no global state behind (GPU tests do). They share loaded modules, because reloading the modules for
 * each file would take longer than the tests.
 */
const sharing = [
  ...simulations,
  'test/{api,bin,docs,examples,protocols,scenarios,runner,studies,benchmarks}/**/*.test.ts',
  'test/contract/!(compute|layer).test.ts',
  'test/peer/*/**/*.test.ts',
  'test/{src,trainer}/!(compute|optimizers|inference|learner)/**/*.test.ts',
];

const skipped = SELECTED === null ? [] : filesOutside(SELECTED);

const common = {
  exclude: skipped,
  tags: TAGS,
  setupFiles: ['src/support/polyfill.ts', 'test/support/property-seed.ts'],
  // Some tests train a model, which is slow on a two-core machine.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  maxWorkers: availableParallelism(),
  // Almost all objects are short-lived, and with a worker per core, parallel garbage collection only adds contention.
  execArgv: ['--max-semi-space-size=64', '--single-threaded-gc'],
};

/** Only the integration suite leaves idle time for simulations. On a busy machine, a low priority would starve them. */
const backgroundSetup = SELECTED?.includes('integration') ? ['test/support/lowest-priority.ts'] : [];
/** At the lowest priority, a test may get almost no processor time until the other projects have finished. */
const STARVED_TIMEOUT_MS = 5_400_000;

export default defineConfig({
  test: {
    reporters: ['default', new FileTimes(), new NoSkips()],
    projects: [
      {
        plugins: [plantedBugsPlugin],
        test: {
          ...common,
          name: 'isolated',
          include: ['test/**/*.test.ts'],
          exclude: [...skipped, ...waiting, ...onVirtualTime, ...onRealTime, ...sharing],
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          ...common,
          name: 'shared',
          include: sharing,
          exclude: [...skipped, ...onVirtualTime, ...onRealTime],
          isolate: false,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          ...common,
          name: 'real-time',
          include: onRealTime,
          exclude: [...skipped, ...waiting],
          maxWorkers: 2,
          // These tests often wait, so they run while pytest can use that time.
          sequence: { groupOrder: isCoreOnly ? 0 : 2 },
        },
      },
      { test: { ...common, name: 'waiting', include: waiting, maxWorkers: 1, sequence: { groupOrder: 3 } } },
      {
        test: {
          ...common,
          name: 'virtual-time',
          include: onVirtualTime,
          isolate: false,
          setupFiles: [...common.setupFiles, ...backgroundSetup],
          testTimeout: STARVED_TIMEOUT_MS,
          hookTimeout: STARVED_TIMEOUT_MS,
          sequence: { groupOrder: 4 },
        },
      },
    ],
  },
});
