import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { plantedBugsPlugin } from './test/simulation/planted-bugs/plugin.ts';

/** Tests that depend on wall-clock timing. They spend much of it waiting, so two run at a time, but no others beside them. */
const onRealTime = [
  'test/end-to-end/*.test.ts',
  'test/contract/network/*.test.ts',
  'test/protocols/transports/libp2p/*.test.ts',
  'test/protocols/snapshot/transfer-over-libp2p.test.ts',
  'test/peer/{main,peer,rogue-node}.test.ts',
];

/**
 * Tests that leave no global state behind (GPU tests do). They share loaded modules, because reloading the modules for
 * each file would take longer than the tests.
 */
const sharing = [
  'test/{protocols,scenarios,runner,studies,benchmarks}/**/*.test.ts',
  'test/peer/!(replica|trainer)/**/*.test.ts',
  'test/simulation/**/!(planted-bugs).test.ts',
  'test/src/!(compute|optimizers|inference)/**/*.test.ts',
];

const common = {
  setupFiles: ['src/support/polyfill.ts', 'test/support/property-seed.ts'],
  // Some tests train a model, which is slow on a two-core machine.
  testTimeout: 120_000,
  hookTimeout: 120_000,
};

export default defineConfig({
  test: {
    projects: [
      {
        plugins: [plantedBugsPlugin],
        test: {
          ...common,
          name: 'pure',
          include: ['test/**/*.test.ts'],
          exclude: [...onRealTime, ...sharing],
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          ...common,
          name: 'sharing',
          include: sharing,
          exclude: onRealTime,
          isolate: false,
          maxWorkers: availableParallelism(),
          sequence: { groupOrder: 0 },
        },
      },
      { test: { ...common, name: 'real', include: onRealTime, maxWorkers: 2, sequence: { groupOrder: 1 } } },
    ],
  },
});
