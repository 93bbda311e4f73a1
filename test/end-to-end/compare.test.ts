import { spawnSync } from 'node:child_process';
import { access, readFile, writeFile } from 'node:fs/promises';
import { expect, test, vi } from 'vitest';
import { describeOnHosts } from '../support/hosts.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

/** Lines that tell of a run. */
function runLines(progress: string): string[] {
  return progress.split('\n').filter((line) => / \(\d+ of \d+/.test(line));
}

test('two strategies on the same seeds behind a slow line: the same command goes on where it stood', async () => {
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
        '--json',
      ],
    );
  const first = await compare(1);
  expect(first.status).toBe(0);
  expect(runLines(first.stderr)).toEqual([
    expect.stringMatching(/^partial, seed 1: .* s, .*B \(1 of 2, about .* left\)$/),
    expect.stringMatching(/^dense, seed 1: .* s, .*B \(2 of 2\)$/),
  ]);

  const second = await compare(2);
  const lines = runLines(second.stderr);
  expect(lines.filter((line) => line.includes('from before')).map((line) => line.slice(0, 15))).toEqual([
    'partial, seed 1',
    'dense, seed 1: ',
  ]);
  expect(lines).toHaveLength(4);
  expect(second.stderr).toMatch(/partial won: it reached accuracy 60.00 % .* times as fast as dense/);

  const result = JSON.parse(second.stdout);
  expect(result).toMatchObject({ scenario: 'small', mode: 'simulated', link: '10mbit', seeds: 2 });
  const [partial, dense] = result.systems;
  expect([partial.name, partial.runs, dense.name, dense.missed]).toEqual(['partial', 2, 'dense', 0]);
  // Whole gradients take the line a tenth of a second each.
  expect(dense.timeToTargetSeconds.mean).toBeGreaterThan(3 * partial.timeToTargetSeconds.mean);
  expect(dense.bytesToTarget.mean).toBeGreaterThan(20 * partial.bytesToTarget.mean);

  const folder = workplace.path('runs/compare-small');
  expect(JSON.parse(await readFile(`${folder}/compare.json`, 'utf8'))).toEqual(result);
  await access(`${folder}/compare.html`);
});

test('after two misses of many seeds a system has no more runs', async () => {
  const flags = ['--set', 'limits.samples=400', '--strategies', 'none', '--seeds', '5', '--json'];
  const { stdout, stderr, status } = await workplace.run('compare', 'small.mjs', '--out', 'missed', ...flags);
  expect([status, runLines(stderr)]).toEqual([
    3,
    [expect.stringMatching(/seed 1: missed/), expect.stringMatching(/seed 2: missed/)],
  ]);
  expect(JSON.parse(stdout)).toMatchObject({ seeds: 2, systems: [{ runs: 2, missed: 2, timeToTargetSeconds: null }] });
});

test('systems that add up all updates learn the same behind every line: one run there tells the times of the others', async () => {
  const compare = async (folder: string, strategies: string, links: string) => {
    const goal = ['--set', 'target.value=0.8', '--set', 'evaluation.everySamples=1000'];
    const flags = [...goal, '--strategies', strategies, '--links', links, '--seeds', '3', '--out', folder, '--json'];
    const { stdout, stderr } = await workplace.run('compare', 'small.mjs', ...flags);
    return { result: JSON.parse(stdout), lines: runLines(stderr).filter((line) => line.includes('follows')) };
  };
  const { result, lines } = await compare('several', 'all-reduce,parameter-server', '10mbit,40mbit');
  expect(lines.map((line) => line.split(':')[0])).toEqual([
    'parameter-server, seed 2',
    'parameter-server, seed 3',
    'all-reduce, seed 2',
    'parameter-server, seed 2',
    'all-reduce, seed 3',
    'parameter-server, seed 3',
  ]);
  for (const [strategy, link] of [
    ['all-reduce', '40mbit'],
    ['parameter-server', '10mbit'],
  ] as const) {
    const made = (await compare('one', strategy, link)).result.systems[0];
    const followed = result
      .find((comparison: { link: string }) => comparison.link === link)
      .systems.find(({ name }: { name: string }) => name === strategy);
    expect([made.followed, followed.followed]).toEqual([undefined, 2]);
    expect(followed.samplesToTarget).toEqual(made.samplesToTarget);
    expect(followed.finalScore.mean).toBeCloseTo(made.finalScore.mean, 1);
    // Of so few rounds one evaluation more is a part.
    expect(Math.abs(followed.timeToTargetSeconds.mean / made.timeToTargetSeconds.mean - 1)).toBeLessThan(0.03);
    expect(followed.bytesToTarget.mean / made.bytesToTarget.mean).toBeCloseTo(1, 2);
  }
});

test.each(['simulated', 'real'])(
  '%s peers that diverge miss the target, and the others are still compared',
  async (mode) => {
    const flags = [
      '--strategies',
      'partial,dense',
      '--seeds',
      '1',
      '--mode',
      mode,
      '--set',
      'training.learningRate=90',
      '--json',
    ];
    const { status, stdout } = await workplace.run('compare', 'small.mjs', ...flags);
    const missed = { runs: 1, missed: 1, timeToTargetSeconds: null };
    expect([status, JSON.parse(stdout).systems]).toEqual([
      3,
      ['partial', 'dense'].map((name) => expect.objectContaining({ name, ...missed })),
    ]);
  },
);

test('lines are for peers that have hosts of their own, or none', async () => {
  const { status, stderr } = await workplace.run('compare', 'small.mjs', '--mode', 'real', '--links', '1mbit');
  expect([status, stderr]).toEqual([2, expect.stringMatching(/^murmur: --links: [^\n]+--mode hosts[^\n]+\n$/)]);
});

test('machines have a speed of choice on virtual time alone', async () => {
  const { status, stderr } = await workplace.run('compare', 'small.mjs', '--mode', 'real', '--steps', '5ms');
  expect([status, stderr]).toEqual([2, expect.stringMatching(/^murmur: --steps: [^\n]+--mode simulated[^\n]*\n$/)]);
});

test('systems in Python need a Python that has them, and time that is real', async () => {
  // One with the standard library and nothing else.
  await writeFile(workplace.path('bare-python'), '#!/bin/sh\nexec python3 -I -S "$@"\n', { mode: 0o755 });
  vi.stubEnv('MURMUR_PYTHON', workplace.path('bare-python'));
  const refusals = {
    '--mode real --external ddp': /bare-python cannot load torch .*No module named 'torch'.* -m pip install torch/,
    '--mode simulated --external ddp': /--external: .*--mode real/,
    '--mode real --external horovod': /--external: expected one of .*ddp/,
  };
  for (const [flags, told] of Object.entries(refusals)) {
    const { status, stderr } = await workplace.run('compare', 'small.mjs', ...flags.split(' '));
    expect([status, stderr]).toEqual([2, expect.stringMatching(told)]);
  }
  vi.unstubAllEnvs();
});

describeOnHosts('peers on hosts of their own', () => {
  const python = process.env['MURMUR_PYTHON'] ?? 'python3';
  const hasTorch = spawnSync(python, ['-c', 'import torch']).status === 0;

  test.skipIf(!hasTorch)('beside PyTorch behind the same lines, with the bytes that go through them', async () => {
    const systems = ['--strategies', 'partial', '--external', 'ddp', '--seeds', '1'];
    const lines = ['--mode', 'hosts', '--links', '100mbit'];
    const { status, stdout, stderr } = await workplace.run('compare', 'small.mjs', ...systems, ...lines, '--json');
    expect([status, stderr]).toEqual([0, expect.stringContaining('small, lines of 100mbit, hosts')]);
    const { mode, systems: results } = JSON.parse(stdout);
    const [partial, ddp] = results;
    expect([mode, partial.name, partial.missed, ddp.name, ddp.missed]).toEqual(['hosts', 'partial', 0, 'ddp', 0]);
    // Whole gradients of 19,090 entries, added up on a ring of three.
    const steps = ddp.samplesToTarget.mean / 96;
    expect(ddp.bytesToTarget.mean / steps).toBeGreaterThan(3 * (4 / 3) * 4 * 19_090);
    expect(ddp.bytesToTarget.mean).toBeGreaterThan(5 * partial.bytesToTarget.mean);
  });
});
