/** @module-tag slow */
import { expect, test } from 'vitest';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();

test('tries exchange settings one at a time, and prints the flags of the fastest', async () => {
  // Sending half of all entries after every step is a poor setting behind a slow link.
  const poor = [
    'simulation.links.uplinkMbits=2',
    'exchange.strategy=partial',
    'exchange.localSteps=1',
    'exchange.partitions=1',
    'exchange.density=0.5',
  ];
  const sets = (fields: readonly string[]) => fields.flatMap((field) => ['--set', field]);
  const tune = (trials: string) => workplace.run('tune', 'small.mjs', ...sets(poor), '--trials', trials, '--json');
  const { status, stdout, stderr } = await tune('2');
  expect([status, stderr]).toEqual([0, expect.stringMatching(/--set exchange\.localSteps=\d+ --set exchange\.part/)]);
  const { given, best } = JSON.parse(stdout);
  expect(given).toMatchObject({ localSteps: expect.any(Number), timeToTargetSeconds: expect.any(Number) });
  expect(best.timeToTargetSeconds).toBeLessThan(given.timeToTargetSeconds / 1.5);
  // A simulated run with the printed flags takes exactly the time that was promised.
  const advice = stderr.trimEnd().split('\n').at(-1)!.split(' ');
  const rerun = await workplace.run('run', 'small.mjs', '--mode', 'simulated', ...sets(poor), ...advice, '--json');
  expect(JSON.parse(rerun.stdout).timeToTargetSeconds).toBe(best.timeToTargetSeconds);
  // Repeating the command resumes the search.
  const longer = await tune('3');
  expect(longer.stderr.match(/reused from an earlier run/g)).toHaveLength(3);
  expect((await tune('1001')).stderr).toMatch(/^murmur: --trials: expected an integer from 1 to 1,?000/);
});

test('measures the adaptive strategy too, if the scenario uses it', async () => {
  const flags = ['--set', 'exchange.strategy=adaptive', '--trials', '1', '--out', 'adaptive', '--json'];
  const { status, stdout, stderr } = await workplace.run('tune', 'small.mjs', ...flags);
  expect([status, stderr]).toEqual([0, expect.stringMatching(/^adaptive: .*\(1 of 3/m)]);
  expect(JSON.parse(stdout).adaptive.timeToTargetSeconds).toBeGreaterThan(0);
  expect(stderr).toMatch(/^(keep the scenario as it is|--set exchange\.strategy=partial .*)$/m);
});

test('recommends nothing if no setting reaches the target', async () => {
  const flags = ['--set', 'limits.samples=256', '--trials', '1', '--out', 'missed'];
  const { status, stdout, stderr } = await workplace.run('tune', 'small.mjs', ...flags);
  expect([status, stdout + stderr]).toEqual([3, expect.stringContaining('was not reached with any setting')]);
  expect(stdout + stderr).not.toContain('--set');
});
