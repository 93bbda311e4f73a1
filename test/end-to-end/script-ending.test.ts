/** @module-tag slow */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../runner/local/free-port.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const ENTRY = JSON.stringify(new URL('../../dist/api/swarm.js', import.meta.url).href);

const SCRIPT = `
import { mkdirSync } from 'node:fs';
import { joinSwarm } from ${ENTRY};
const [state, blocked, ending] = process.argv.slice(1);
const w = new Float32Array(4);
const swarm = await joinSwarm({ tensors: { w }, state });
mkdirSync(state + '/' + blocked);
w[0] = 0.1;
await swarm.step();
if (ending === 'finish') console.log((await swarm.finish()).complete);
if (ending === 'finish') process.exit(0);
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

/** It ends once its input is closed, so that no peer is gone before the others have met it. */
const MEMBER = `
import { once } from 'node:events';
import { joinSwarm } from ${ENTRY};
const swarm = await joinSwarm({ name: 'endings', tensors: { w: new Float32Array(4) }, ...JSON.parse(process.argv[1]) });
process.on('exit', () => console.error('a later exit handler'));
console.log('joined');
await once(process.stdin.resume(), 'end');
`;
const UNFINISHED = 'the script ended without swarm.finish()';

test('a script that trains with others, and neither finishes nor leaves, fails and keeps a nonzero status', async () => {
  const step = 'await swarm.step();';
  const cases = [
    { ending: step, status: 1, mentions: 1 },
    { ending: step, state: workplace.path('unfinished'), status: 1, mentions: 1 },
    { ending: `${step} process.exit(0);`, status: 1, mentions: 1 },
    { ending: `${step} process.exit(75);`, status: 75, mentions: 1 },
    { ending: `${step} throw new Error('out of luck');`, status: 1, mentions: 0 },
    { ending: `${step} await swarm.leave(); process.exit(0);`, status: 0, mentions: 0 },
    { ending: '', status: 0, mentions: 1 },
  ];
  const first = `127.0.0.1:${await freePort()}`;
  const peers = cases.map(({ ending, state }, shard) => {
    const place = shard === 0 ? { listen: first } : { listen: '127.0.0.1:0', join: first };
    const options = JSON.stringify({ ...place, peers: cases.length, shard, state });
    const peer = spawn(process.execPath, ['--input-type=module', '--eval', MEMBER + ending, options]);
    onTestFinished(() => void peer.kill());
    return peer;
  });
  const outcomes = peers.map(async (peer, shard) => {
    const [stderr, [status]] = await Promise.all([text(peer.stderr), once(peer, 'close')]);
    expect(stderr).toContain('a later exit handler');
    return { ...cases[shard], status, mentions: stderr.split(UNFINISHED).length - 1 };
  });
  await Promise.race([Promise.all(peers.map(({ stdout }) => once(stdout, 'data'))), ...outcomes]);
  for (const { stdin } of peers) stdin.end();
  expect(await Promise.all(outcomes)).toEqual(cases);
});
