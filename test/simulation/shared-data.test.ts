/** @module-tag slow */
import { expect, test } from 'vitest';
import { type Failure, runSampleCampaign } from '../campaign/campaign.ts';
import { Workplace } from '../end-to-end/workplace.ts';

const workplace = new Workplace();

/** Seeds of `npm run simulate -- --samples`. */
test.each([
  ['a scenario with crashes and unequal speeds', 22],
  ['a synchronous scenario with crashes', 14],
  ['a loop over epochs that restarts', 15],
  ['a loop with a shared total of steps and unequal speeds', 25],
  ['a loop on a stream with a slow peer and a lost one', 13],
  ['a loop on a stream whose fast peers once passed its lanes back and forth', 5119],
])('%s exits with 0, and has trained on every sample once per epoch', async (_, first) => {
  const failures: Failure[] = [];
  const onFailure = (failure: Failure) => failures.push(failure);
  const { tally } = await runSampleCampaign({ seeds: { first, count: 1, step: 1 }, onFailure, trace: null });
  expect(failures).toEqual([]);
  expect(tally[0]!.hasSucceeded).toBe(true);
});

test('the others learn the part of a text that a crashed peer had', async () => {
  const parts = ['alpha beta gamma delta ', 'ONE TWO THREE FOUR ', '1234 5678 9012 ', '!?#* &%+= ;:()'];
  const text = (length: number) => parts.map((part) => part.repeat(length / part.length)).join('');
  await workplace.write('train.txt', text(40_000));
  await workplace.write('test.txt', text(2_000));
  await workplace.write(
    'parts.mjs',
    `import { transformer } from 'murmuration';
    export default {
      name: 'parts', peers: 4, mode: 'simulated',
      model: transformer({ vocabulary: 256, context: 8, width: 16, heads: 1, blocks: 1 }),
      data: { kind: 'text', path: 'train.txt', testPath: 'test.txt', tokens: 'bytes', context: 8, test: 400 },
      training: { optimizer: 'adamw', learningRate: 0.01, batchSize: 8 },
      limits: { samples: 9600 },
      simulation: { faults: [{ kind: 'crash', atMs: 300, peer: 2 }] },
    };`,
  );
  const { stdout, stderr } = await workplace.run('run', 'parts.mjs', '--json');
  expect(stdout, stderr).not.toBe('');
  // An undisturbed run has 0.30, and one without that part has over 2.
  expect(JSON.parse(stdout.trimEnd().split('\n').at(-1)!).peers[0].loss).toBeLessThan(0.35);
});
