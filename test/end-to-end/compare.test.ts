/** @module-tag slow */
import { access, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { describeOnHosts } from '../support/hosts.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

/** Returns the progress lines that report a finished run. */
function runLines(progress: string): string[] {
  return progress.split('\n').filter((line) => / \(\d+ of \d+/.test(line));
}

test('compares two strategies on the same seeds over a slow link, and reuses earlier runs', async () => {
  const compare = (seeds: number) =>
    workplace.run(
      ...[
        'compare',
        'small.mjs',
        '--strategies',
        'partial,dense',
        '--seeds',
        `${seeds}`,
        '--links',
        '10mbit',
        '--lengths=6000',
        '--jobs=1',
        '--json',
      ],
    );
  const first = await compare(1);
  expect(first.status).toBe(0);
  expect(runLines(first.stderr)).toEqual([
    expect.stringMatching(/^partial, seed 1, 6000 samples: .* s \(1 of 2, about .* left\)$/),
    expect.stringMatching(/^dense, seed 1, 6000 samples: .* s \(2 of 2\)$/),
  ]);

  const second = await compare(2);
  const lines = runLines(second.stderr);
  expect(
    lines
      .filter((line) => line.includes('reused from an earlier run'))
      .map((line) => line.slice(0, 15))
      .sort(),
  ).toEqual(['dense, seed 1, ', 'partial, seed 1']);
  expect(lines).toHaveLength(4);
  expect(second.stderr).toMatch(/one length is too few .* run: murmur compare (?!.*--lengths)/);

  const result = JSON.parse(second.stdout);
  expect(result).toMatchObject({ scenario: 'small', mode: 'simulated', link: '10mbit', seeds: 2 });
  const [partial, dense] = result.systems;
  expect([partial.name, partial.runs, dense.name, dense.missed]).toEqual(['partial', 2, 'dense', 0]);
  // Each dense gradient takes 0.1 s to send over this link.
  expect(dense.timeToTargetSeconds.mean).toBeGreaterThan(3 * partial.timeToTargetSeconds.mean);
  expect(dense.bytesToTarget.mean).toBeGreaterThan(20 * partial.bytesToTarget.mean);

  const folder = workplace.path('runs/compare-small');
  expect(JSON.parse(await readFile(`${folder}/compare.json`, 'utf8'))).toEqual(result);
  await access(`${folder}/compare.html`);
});

const DIVERGING = ['small.mjs', '--set=training.learningRate=90', '--peers=2', '--lengths=2000', '--json'];

test('a system that diverges twice skips its remaining seeds, and the others are still compared', async () => {
  const { status, stdout, stderr } = await workplace.run(
    'compare',
    ...DIVERGING,
    '--strategies=partial,dense',
    '--seeds=5',
    '--jobs=1',
  );
  expect([status, runLines(stderr).length]).toEqual([3, 4]);
  expect(JSON.parse(stdout)).toMatchObject({
    seeds: 2,
    systems: ['partial', 'dense'].map((name) => ({ name, runs: 2, missed: 2, timeToTargetSeconds: null })),
  });
});

test('real peers that diverge miss the target', async () => {
  const { status, stdout } = await workplace.run(
    'compare',
    ...DIVERGING,
    '--strategies=partial',
    '--seeds=1',
    '--mode=real',
  );
  expect([status, JSON.parse(stdout).systems]).toMatchObject([3, [{ runs: 1, missed: 1, timeToTargetSeconds: null }]]);
});

test('--links is rejected for local processes', async () => {
  const { status, stderr } = await workplace.run('compare', 'small.mjs', '--mode', 'real', '--links', '1mbit');
  expect([status, stderr]).toEqual([2, expect.stringMatching(/^murmur: --links: [^\n]+--mode hosts[^\n]+\n$/)]);
});

test('--steps is rejected outside a simulation', async () => {
  const { status, stderr } = await workplace.run('compare', 'small.mjs', '--mode', 'real', '--steps', '5ms');
  expect([status, stderr]).toEqual([2, expect.stringMatching(/^murmur: --steps: [^\n]+--mode simulated[^\n]*\n$/)]);
});

describeOnHosts('peers on separate hosts', () => {
  test('are compared over the same links, including bytes sent', async () => {
    const systems = ['--strategies', 'partial,all-reduce', '--seeds', '1', '--lengths', '18000'];
    const lines = ['--mode', 'hosts', '--links', '100mbit'];
    const { status, stdout, stderr } = await workplace.run('compare', 'small.mjs', ...systems, ...lines, '--json');
    expect([status, stderr]).toEqual([0, expect.stringContaining('small, 100mbit links, hosts')]);
    const { mode, systems: results } = JSON.parse(stdout);
    const [partial, ring] = results;
    expect([mode, partial.name, partial.missed, ring.name, ring.missed]).toEqual([
      'hosts',
      'partial',
      0,
      'all-reduce',
      0,
    ]);
    // Dense gradients of 19,090 entries, summed by a ring all-reduce over three peers.
    const steps = ring.samplesToTarget.mean / 96;
    expect(ring.bytesToTarget.mean / steps).toBeGreaterThan(3 * (4 / 3) * 4 * 19_090);
    expect(ring.bytesToTarget.mean).toBeGreaterThan(5 * partial.bytesToTarget.mean);
  });
});
