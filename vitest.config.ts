import { availableParallelism } from 'node:os';
import { resolve } from 'node:path';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { constantImports } from './test/run/constant-imports.ts';
import { Journal } from './test/run/journal.ts';
import { JournalReporter } from './test/run/reporter.ts';
import { NEEDS, SELECTED, TAGS } from './test/run/suites.ts';
import { plantedBugsPlugin } from './test/simulation/planted-bugs/plugin.ts';

/** Tests that wait for timeouts, slow links or a warm-up. Simulations run beside them, at a low priority. */
const waiting = [
  'test/end-to-end/{homes,lan,launch-lost-host,launch-networks}.test.ts',
  'test/{launch-campaign,soak}/*.test.ts',
];

/** Tests that mostly wait for a scheduler, and so run beside those too. */
const onClusters = ['test/launch/*.test.ts'];

/** Tests of real sockets, processes and timers. */
const onRealTime = [
  'test/{api,bin,end-to-end,examples,interop,launch,launch-campaign,readme,soak}/**/*.test.ts',
  'test/contract/network/*.test.ts',
  'test/protocols/transports/libp2p/*.test.ts',
  'test/protocols/snapshot/transfer-over-libp2p.test.ts',
  'test/peer/{peer,rogue-node}.test.ts',
  'test/peer/checkpoint/*.test.ts',
  'test/src/system/{proxied-fetch,thread-calls}.test.ts',
  'test/runner/{launch,local,ssh}/*.test.ts',
  'test/runner/results/report/browser.test.ts',
];

/**
 * Tests that replace modules, or change which backends and kernels are loaded. All others share their worker's modules,
 * because loading those for each file would take longer than the tests.
 */
const isolated = [
  // These register methods for their whole thread.
  'test/trainer/resolver/own-methods.test.ts',
  'test/simulation/outer-optimizer.test.ts',
  'test/contract/{compute,layer}.test.ts',
  'test/trainer/run/run-scenario.test.ts',
  'test/simulation/planted-bugs/*.test.ts',
  'test/src/kernels/{elementwise,float-vectors}.test.ts',
  'test/trainer/compute/{backend*,device-*,kernel-set,tensorflow/*,wasm/wasm-kernels,webgpu/*}.test.ts',
  'test/trainer/inference/saved-model.test.ts',
  'test/trainer/learner/*device*.test.ts',
  // This reserves the default port until its process exits, and other tests wait for that port.
  'test/runner/local/job-placement.test.ts',
];

const { TEST_JOURNAL, TEST_ALLOW_SKIPS } = process.env;
const reporter = SELECTED && new JournalReporter(new Journal(TEST_JOURNAL!), SELECTED, TEST_ALLOW_SKIPS === 'true');
const skipped = reporter?.filesToSkip() ?? [];

/** Only a test that hangs takes this long, even on two cores that it shares with other tests. */
const TIMEOUT_MS = 600_000;

/**
 * Almost all objects are short-lived, and a full collection traverses every loaded module, so both generations are
 * large. With a worker per core, parallel collection only adds contention.
 */
const V8_FLAGS = ['--max-semi-space-size=64', '--initial-old-space-size=1024', '--single-threaded-gc'];

const SETUP_FILES = [
  'test/run/measure-file.ts',
  'test/support/property-seed.ts',
  'test/support/typed-array-equality.ts',
];

type Options = NonNullable<TestProjectInlineConfiguration['test']>;

function project({ exclude = [], ...options }: Options): TestProjectInlineConfiguration {
  return {
    plugins: [plantedBugsPlugin, constantImports],
    resolve: { alias: [{ find: /^murmuration$/, replacement: resolve('api/index.ts') }] },
    test: {
      exclude: [...skipped, ...exclude],
      tags: TAGS.map((name) => ({ name, description: `Needs ${NEEDS[name]}.` })),
      setupFiles: SETUP_FILES,
      isolate: false,
      testTimeout: TIMEOUT_MS,
      hookTimeout: TIMEOUT_MS,
      maxWorkers: availableParallelism(),
      execArgv: V8_FLAGS,
      // `npm test` starts vitest several times, and each would transform the same sources again.
      fsModuleCache: true,
      ...options,
    },
  };
}

export default defineConfig({
  test: {
    reporters: reporter ? ['default', reporter] : ['default'],
    projects: [
      project({ name: 'shared', include: ['test/**/*.test.ts'], exclude: [...onRealTime, ...isolated] }),
      project({ name: 'isolated', include: isolated, isolate: true }),
      project({
        name: 'real-time',
        include: onRealTime,
        exclude: [...waiting, ...onClusters, ...isolated],
        maxWorkers: 2,
        sequence: { groupOrder: 1 },
      }),
      project({ name: 'waiting', include: waiting, maxWorkers: 1, sequence: { groupOrder: 2 } }),
      project({ name: 'clusters', include: onClusters, maxWorkers: 1, sequence: { groupOrder: 3 } }),
    ],
  },
});
