import '../../src/support/polyfill.ts';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { cpus, tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { ownPeerCommand } from '../../runner/local/peer-process.ts';
import { runSwarm } from '../../runner/local/swarm.ts';
import { LiveView } from '../../runner/sinks/live-view.ts';
import { RunMetrics } from '../../runner/sinks/run-metrics.ts';
import { summarize } from '../../runner/summary/summary.ts';
import { resolveScenario } from '../../scenarios/define-scenario.ts';
import { manifestOf } from '../../scenarios/manifest.ts';
import mnist from '../../scenarios/scripts/mnist-lenet-300-100.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { findDataset } from '../benchmarks/local-datasets.ts';
import { memoryDrawing, memoryPage } from './memory-page.ts';

/**
 * Checks that memory stays flat in a long run of four real peers. Writes memory.md and memory.svg.
 *
 * Usage: npm run study:memory -- --data FOLDER [--minutes 60] [--out FOLDER]
 */
const { values } = parseArgs({
  options: {
    data: { type: 'string', default: findDataset('mnist') },
    minutes: { type: 'string', default: '60' },
    out: { type: 'string', default: '.' },
  },
});
const seconds = 60 * Number(values.minutes);
const scenario = resolveScenario({
  ...mnist,
  data: { kind: 'mnist', path: values.data ?? null },
  // Use a constant learning rate: the sample count is unknown, and traffic must not taper off before the end.
  training: { ...mnist.training, learningRate: 0.1, schedule: 'constant' },
  target: { value: 1 },
  limits: { samples: 1e12, seconds },
});
const startedAtMs = systemClock.nowMs();
const manifest = await manifestOf(scenario, process.cwd());
const metrics = new RunMetrics(manifest);
const folder = await mkdtemp(join(tmpdir(), 'murmuration-'));
const view = new LiveView(process.stderr, systemClock, { manifest, metrics, startedAtMs, time: systemClock });
try {
  const manifestFile = join(folder, 'manifest.json');
  await writeFile(manifestFile, JSON.stringify(manifest));
  const interrupted = new AbortController();
  process.once('SIGINT', () => interrupted.abort());
  view.start();
  const ending = await runSwarm(
    {
      clock: systemClock,
      peerCommand: ownPeerCommand(),
      interrupt: interrupted.signal,
      emit: (event) => metrics.event(event),
    },
    { manifest, manifestFile, ownFolders: null, processes: null },
  );
  view.end();
  if (ending.kind === 'failed') throw ending.error;
  const summary = summarize(manifest, metrics, startedAtMs);
  const run = { manifest, metrics, summary, control: null, startedAtMs };
  const command = `npm run study:memory -- --data FOLDER --minutes ${values.minutes}`;
  const machine = `Node ${process.versions.node}, ${cpus().length} cores`;
  await writeFile(join(values.out, 'memory.svg'), memoryDrawing(run));
  await writeFile(join(values.out, 'memory.md'), memoryPage(run, seconds, command, machine));
} finally {
  view.end();
  await rm(folder, { recursive: true });
}
