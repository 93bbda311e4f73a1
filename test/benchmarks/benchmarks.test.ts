import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { argumentsOf, MAIN_PAGE } from './benchmark.ts';
import { benchmarks } from './benchmarks.ts';
import { withBlock } from './blocks.ts';

const read = (page = MAIN_PAGE) => readFileSync(new URL(`../../${page}`, import.meta.url), 'utf8');
const named = (name: string) => benchmarks.find((benchmark) => benchmark.name === name)!;

test.each(benchmarks)('the manual shows $name with its commands', ({ name, page, commands }) => {
  const [, block] = read(page).split(`<!-- ${name} -->`);
  const markdown = block!.split(`<!-- end of ${name} -->`)[0];
  for (const command of commands) expect(markdown).toContain(`murmur ${command}\n`);
});

test('replacing a block keeps the rest of the page', () => {
  const markdown = withBlock('a\n<!-- x -->\nold\n<!-- end of x -->\nb', 'x', 'new');
  expect(markdown).toBe('a\n<!-- x -->\nnew\n<!-- end of x -->\nb');
  expect(() => withBlock('a', 'x', 'new')).toThrow('no block x');
});

test('a comparison table shows the winner and the missed targets', async () => {
  const mean = (of: number) => ({ mean: of });
  const systems = [
    { name: 'next', runs: 1, missed: 0, timeToTargetSeconds: { mean: 5, low: null, high: null } },
    { name: 'other', runs: 1, missed: 1, timeToTargetSeconds: null, bytesToTarget: null, samplesToTarget: null },
    { name: 'one', runs: 1, missed: 0, timeToTargetSeconds: { mean: 2, low: null, high: null } },
  ].map((system) => ({ loadingSeconds: mean(1), bytesToTarget: mean(2000), samplesToTarget: mean(300), ...system }));
  const markdown = await named('pytorch-no-limit').format([{ mode: 'hosts', systems }], '');
  expect(markdown.split('\n')).toEqual([
    '|  | time to target | startup time | bytes sent | samples |',
    '| --- | --- | --- | --- | --- |',
    '| `one` | 2.00 s | 1.00 s | 2 kB | 300 |',
    '| `next` | 5.00 s | 1.00 s | 2 kB | 300 |',
    '| `other` | missed in 1 of 1 runs |  |  |  |',
    '',
    '`one` is 2.50 times as fast as the runner-up, `next`.',
  ]);
});

test('a comparison over several links has one row per system', async () => {
  const mean = (seconds: number) => ({ timeToTargetSeconds: { mean: seconds } });
  const missed = { timeToTargetSeconds: null };
  const results = [
    [{ link: '10mbit', step: '5ms', systems: [{ name: 'one', ...mean(2) }] }],
    [
      { link: '1gbit', step: '5ms', systems: [{ name: 'other', ...missed }] },
      { link: '10mbit', step: '5ms', systems: [{ name: 'other', ...mean(90) }] },
    ],
  ];
  const markdown = await named('lines-and-steps').format(results, '');
  expect(markdown.split('\n')).toEqual([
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

test('a compression table includes published figures and diverged methods', async () => {
  const published = { ratio: 40, accuracy: 0.98, source: 'a paper' };
  const methods = [
    { name: 'one', bytes: 2000, ratio: 50, accuracy: 0.9, loss: 0.5, multiplyAdds: 1234, seconds: 2, published },
  ];
  const markdown = await named('compression').format(
    [{ unpruned: 0.95, unprunedLoss: 0.25, methods, diverged: ['other'] }],
    '',
  );
  expect(markdown).toContain('Uncompressed model: accuracy 95.00 %, loss 0.250.');
  expect(markdown.split('\n').slice(-4)).toEqual([
    '| `one` | 2 kB | 50.0 | 90.00 % | 0.500 | 1,234 | 2.00 s | 40, 98.00 % |',
    '',
    '- Training diverged with other: try a lower training.learningRate.',
    '- Published for one: a paper.',
  ]);
});
