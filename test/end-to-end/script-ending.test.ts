/** @module-tag slow */
import { spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

const SCRIPT = `
import { mkdirSync } from 'node:fs';
import { joinSwarm } from ${JSON.stringify(new URL('../../dist/api/swarm.js', import.meta.url).href)};
const [state, blocked, ending] = process.argv.slice(1);
const w = new Float32Array(4);
const swarm = await joinSwarm({ tensors: { w }, state });
mkdirSync(state + '/' + blocked);
w[0] = 0.1;
await swarm.step();
if (ending === 'finish') console.log((await swarm.finish()).complete);
`;

test.each([
  ['return', 'checkpoint', 1],
  ['return', 'other', 0],
  ['finish', 'checkpoint', 1],
])('a script that ends with %s, and cannot write the file %s, exits with %d', (ending, blocked, expected) => {
  const args = ['--input-type=module', '--eval', SCRIPT, workplace.path(ending + blocked), blocked, ending];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' });
  expect(stdout.includes('true')).toBe(ending === 'finish');
  expect([status, stderr.includes('the last checkpoint cannot be written')], stderr).toEqual([
    expected,
    expected === 1,
  ]);
});
