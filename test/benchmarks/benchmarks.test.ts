import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { argumentsOf, USUAL_PAGE } from './benchmark.ts';
import { benchmarks } from './benchmarks.ts';
import { withBlock } from './blocks.ts';

const read = (page = USUAL_PAGE) => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8');
const named = (name: string) => benchmarks.find((benchmark) => benchmark.name === name)!;

test.each(benchmarks)('the manual tells $name with the command that measures it', ({ name, page, commands }) => {
  const [, block] = read(page).split(`<!-- ${name} -->`);
  const told = block!.split(`<!-- end of ${name} -->`)[0];
  for (const command of commands) expect(told).toContain(`murmur ${command}\n`);
});

test('a block is told anew, and all else stays', () => {
  const told = withBlock('a\n<!-- x -->\nold\n<!-- end of x -->\nb', 'x', 'new');
  expect(told).toBe('a\n<!-- x -->\nnew\n<!-- end of x -->\nb');
  expect(() => withBlock('a', 'x', 'new')).toThrow('no block x');
});

test('a comparison is told as a table, with who missed the target and who won', async () => {
  const mean = (of: number) => ({ mean: of });
  const systems = [
    { name: 'next', runs: 1, missed: 0, timeToTargetSeconds: { mean: 5, low: null, high: null } },
    { name: 'other', runs: 1, missed: 1, timeToTargetSeconds: null, bytesToTarget: null, samplesToTarget: null },
    { name: 'one', runs: 1, missed: 0, timeToTargetSeconds: { mean: 2, low: null, high: null } },
  ].map((system) => ({ loadingSeconds: mean(1), bytesToTarget: mean(2000), samplesToTarget: mean(300), ...system }));
  const told = await named('pytorch-no-limit').tell([{ mode: 'hosts', systems }], '');
  expect(told.split('\n')).toEqual([
    '|  | time to target | of it loading | bytes sent | samples |',
    '| --- | --- | --- | --- | --- |',
    '| `one` | 2.00 s | 1.00 s | 2 kB | 300 |',
    '| `next` | 5.00 s | 1.00 s | 2 kB | 300 |',
    '| `other` | missed by 1 of 1 |  |  |  |',
    '',
    '`one` is 2.50 times as fast as `next`, the next one.',
  ]);
});

test('a comparison behind many lines is told with a row for each system', async () => {
  const mean = (seconds: number) => ({ timeToTargetSeconds: { mean: seconds } });
  const missed = { timeToTargetSeconds: null };
  const results = [
    [{ link: '10mbit', step: '5ms', systems: [{ name: 'one', ...mean(2) }] }],
    [
      { link: '1gbit', step: '5ms', systems: [{ name: 'other', ...missed }] },
      { link: '10mbit', step: '5ms', systems: [{ name: 'other', ...mean(90) }] },
    ],
  ];
  const told = await named('lines-and-steps').tell(results, '');
  expect(told.split('\n')).toEqual([
    '|  | 1gbit, 5ms | 10mbit, 5ms |',
    '| --- | --- | --- |',
    '| `one` |  | 2.00 s |',
    '| `other` | missed | 1 min 30 s |',
  ]);
});

test('a command gets the folder that is given for its data, or none', () => {
  const command = 'run x --set data.path=TEXT \\\n  --json';
  expect(argumentsOf(command, { TEXT: 'my $& texts' })).toEqual([
    'run',
    'x',
    '--set',
    'data.path=my $& texts',
    '--json',
  ]);
  expect(argumentsOf(command, { DIR: 'mnist' })).toEqual(['run', 'x', '--json']);
});

test('ways to make a network small are told with what was published, and with what diverged', async () => {
  const published = { ratio: 40, accuracy: 0.98, source: 'a paper' };
  const methods = [
    { name: 'one', bytes: 2000, ratio: 50, accuracy: 0.9, loss: 0.5, multiplyAdds: 1234, seconds: 2, published },
  ];
  const told = await named('compression').tell(
    [{ unpruned: 0.95, unprunedLoss: 0.25, methods, diverged: ['other'] }],
    '',
  );
  expect(told).toContain('Whole replicas have 95.00 % and a loss of 0.250.');
  expect(told.split('\n').slice(-4)).toEqual([
    '| `one` | 2 kB | 50.0 | 90.00 % | 0.500 | 1,234 | 2.00 s | 40, 98.00 % |',
    '',
    '- Training diverged with other: try a lower training.learningRate.',
    '- Published for one: a paper.',
  ]);
});
