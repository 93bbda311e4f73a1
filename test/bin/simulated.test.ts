/** @module-tag slow */

import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { START_MS } from '../../src/config/simulation.ts';
import { formatSeconds } from '../../src/support/format.ts';
import { chooseBackend } from '../../trainer/compute/backends.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { expectDocumentedFiles } from './documented-files.ts';
import { murmurInProcess } from './in-process.ts';

const workplace = new Workplace();

/** A scenario with jitter, uneven step times, a crash, a restart from a checkpoint and a late joiner. */
const troubled = `
import small from './small.mjs';

export default {
  ...small,
  control: 'none',
  mode: 'simulated',
  simulation: {
    links: { uplinkMbits: [40, 20, 10], latencyMs: [[1, 20], [20, 1]], jitterMs: 5, overtakingMs: 5 },
    step: { ms: 20, spread: 0.3, slowness: [1, 1, 3] },
    trace: true,
    faults: [
      { kind: 'disconnect', peer: 0, other: 1, atMs: 300 },
      { kind: 'start', peer: 3, atMs: 400 },
      { kind: 'relink', links: { uplinkMbits: 400, latencyMs: 10 }, atMs: 600 },
      { kind: 'slow', peer: 0, slowness: 2, atMs: 700 },
    ],
  },
};
`;

/** Runs a scenario to completion, and returns the printed summary and every file that it wrote. */
async function run(scenario: string, out: string, ...more: string[]) {
  const ended = await workplace.run('run', scenario, '--json', '--out', out, ...more);
  expect(ended.status, ended.stderr).toBe(0);
  const [name] = await readdir(workplace.path(out));
  const folder = join(workplace.path(out), name!);
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  const paths = entries.filter((entry) => entry.isFile()).map((entry) => join(entry.parentPath, entry.name));
  const contents = paths.map(async (path) => [path.slice(folder.length + 1), await readFile(path, 'base64')] as const);
  const files = Object.fromEntries(await Promise.all(contents));
  const text = (file: string) => Buffer.from(files[file]!, 'base64').toString();
  return { folder, shown: ended.stderr, summary: JSON.parse(ended.stdout) as Summary, files, text };
}

let first: Awaited<ReturnType<typeof run>>;

beforeAll(async () => {
  await workplace.write('troubled.mjs', troubled);
  first = await run('troubled.mjs', 'first');
});

test('a simulated run writes identical files for the same seed', async () => {
  const { summary, files, text } = first;
  const replicas = [0, 1, 2, 3].map((peer) => `replicas/${peer}.int32`);
  const own = [
    'events.jsonl',
    'inputs.json',
    'manifest.json',
    'report.html',
    'simulation.json',
    'summary.json',
    'trace.txt',
  ];
  own.push('events.out.tfevents.1577836800.murmuration');
  const shipped = replicas.map((file) => file.replace('.int32', '.mur'));
  const expected = [...own, ...replicas, ...shipped];
  expect(
    Object.keys(files)
      .filter((file) => !file.startsWith('control'))
      .sort(),
  ).toEqual(expected.sort());
  expect(Object.keys(files)).toContain(join('control', 'summary.json'));

  expect(summary).toEqual(JSON.parse(text('summary.json')));
  expect(summary).toMatchObject({ mode: 'simulated', backend: 'wasm', converged: true });
  expect(summary).toMatchObject({ vectorsEqual: true, fingerprintsEqual: true });
  expect(summary.peers.map(({ peer }) => peer)).toEqual(['peer-0', 'peer-1', 'peer-2', 'peer-3']);
  expect(summary.peers.map(({ memory, peakRssBytes }) => memory ?? peakRssBytes)).toEqual([null, null, null, null]);
  expect(new Set(replicas.map((file) => files[file])).size).toBe(1);
  expect(summary.peers.map(({ file }) => file)).toEqual(shipped);

  const events = text('events.jsonl')
    .trimEnd()
    .split('\n')
    .map((line) => JSON.parse(line));
  expect(events.every(({ atMs }) => atMs >= START_MS && atMs < START_MS + 600_000)).toBe(true);
  const happened = events.filter(({ type }) => type === 'happened').map(({ happening }) => happening.kind);
  expect(happened).toEqual(['disconnect', 'start', 'relink', 'slow']);
  const trace = text('trace.txt').trimEnd().split('\n');
  for (const line of trace) expect(line).toMatch(/^ *\d+\.\d{6} s {2}\S+ +\S/);
  expect(trace.some((line) => line.includes('is no longer connected to peer-1'))).toBe(true);

  const second = await run('troubled.mjs', 'second');
  for (const [file, content] of Object.entries(files)) {
    expect(second.files[file] === content, `${file} is the same`).toBe(true);
  }
});

test('a simulated run has one time to target: in its summary, in its JSON and in a report from its logs', async () => {
  const { summary, text } = first;
  const files = ['events.jsonl', 'manifest.json'].map((name) => workplace.write(name, text(name)));
  const [events, manifest] = await Promise.all(files);
  const reported = await murmurInProcess(['report', events!, '--run', manifest!, '--json'], workplace.folder);
  const { timeToTargetSeconds, samplesToTarget, bytes } = summary;
  const cost = { timeToTargetSeconds, samplesToTarget, bytes: { sentToTarget: bytes.sentToTarget } };
  expect(JSON.parse(reported.stdout)).toMatchObject(cost);
  expect(JSON.parse(text('summary.json'))).toMatchObject(cost);
  expect(text('report.html')).toContain(`${formatSeconds(timeToTargetSeconds!)} of virtual time`);
});

test('a measured step time is recorded, and reproduces the run when set explicitly', async () => {
  const simulated = ['--mode', 'simulated', '--peers', '2', '--seed', '2'];
  const { folder, shown, summary, files, text } = await run(
    'small.mjs',
    'measured',
    ...simulated,
    '--set',
    'simulation.step.ms=measured',
  );
  const { step } = JSON.parse(text('simulation.json'));
  expect(step.ms).toBeGreaterThan(0);
  // A real peer prefers the native kernels, but the simulation itself stays reproducible.
  const real = await chooseBackend(null);
  expect(shown).toContain(`on ${real}; set simulation.step.ms=${step.ms} to reproduce this run`);
  expect(summary).toMatchObject({ backend: 'wasm', seed: 2 });
  await expectDocumentedFiles(folder, 'simulated', 2);
  const fixed = await run('small.mjs', 'fixed', ...simulated, '--set', `simulation.step.ms=${step.ms}`);
  expect(fixed.summary).toEqual(summary);
  expect(fixed.files).toEqual(files);
});

test('an impossible event is rejected with its position in the scenario', async () => {
  const faults = `[{ kind: 'start', peer: 1, atMs: 5 }]`;
  await workplace.write(
    'impossible.mjs',
    `import small from './small.mjs'; export default { ...small, mode: 'simulated', simulation: { faults: ${faults} } };`,
  );
  const { status, stderr } = await workplace.run('run', 'impossible.mjs');
  expect(status).toBe(2);
  expect(stderr).toMatch(
    /simulation\.faults\.0: peer 1 cannot start at 5 ms because it is already running; check the fault/,
  );
});
