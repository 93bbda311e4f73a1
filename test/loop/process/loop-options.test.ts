import { expect, test } from 'vitest';
import { resolveLoopOptions } from '../../../loop/process/loop-options.ts';
import { onAllInterfaces } from '../../../runner/local/interfaces.ts';
import { failureOf } from '../../support/failures.ts';

const alone = {
  peers: 1,
  isAlone: true,
  shard: 0,
  listen: ['/ip4/127.0.0.1/tcp/0'],
  announce: [],
  join: [],
  relay: [],
};
const torchrun = { RANK: '3', WORLD_SIZE: '4', LOCAL_RANK: '1', MASTER_ADDR: 'node0' };

test.each([
  ['no launcher', {}],
  ['a launcher of one process without MASTER_ADDR', { RANK: '0', WORLD_SIZE: '1' }],
  ['a Slurm batch script', { SLURM_PROCID: '0', SLURM_JOB_NODELIST: 'node0' }],
])('a loop with no options trains alone under %s', (_, env) => {
  expect(resolveLoopOptions({}, env, false)).toEqual(alone);
});

test('the first peer listens on the default port, and a joiner learns the size of the swarm', () => {
  expect(resolveLoopOptions({ peers: 2 }, {}, false)).toMatchObject({ shard: 0, listen: onAllInterfaces(4001) });
  expect(resolveLoopOptions({ join: ['node0:4001'] }, {}, false)).toEqual({
    isAlone: false,
    listen: onAllInterfaces(0),
    announce: [],
    relay: [],
    join: ['/dns4/node0/tcp/4001'],
  });
});

test('ranks come from the launcher, unless they belong to a group inside the peer', () => {
  expect(resolveLoopOptions({}, torchrun, false)).toMatchObject({
    peers: 4,
    shard: 3,
    listen: onAllInterfaces(4002),
    join: ['/dns4/node0/tcp/4001'],
  });
  expect(resolveLoopOptions({}, torchrun, true)).toEqual(alone);
});

test('the pods of an indexed Job need their number', async () => {
  const env = { JOB_COMPLETION_INDEX: '0', MASTER_ADDR: 'job-0.job' };
  expect((await failureOf(() => resolveLoopOptions({}, env, false), 'CONFIG_INVALID')).message).toMatch(/WORLD_SIZE/);
  expect(resolveLoopOptions({}, { ...env, WORLD_SIZE: '2' }, false)).toMatchObject({ peers: 2, shard: 0 });
});

test('several processes need MASTER_ADDR or an address to join', async () => {
  const env = { ...torchrun, MASTER_ADDR: undefined };
  expect((await failureOf(() => resolveLoopOptions({}, env, false), 'CONFIG_INVALID')).message).toMatch(/^MASTER_ADDR/);
  expect(resolveLoopOptions({ join: ['node1:5000'] }, env, false)).toMatchObject({ peers: 4, shard: 3 });
});

test('options override variables, which override the launcher', () => {
  const env = { ...torchrun, MURMUR_SHARD: '2', MURMUR_BUDGET: '5000', MURMUR_JOIN: 'a:1, b:2' };
  expect(resolveLoopOptions({ budget: 900 }, env, false)).toMatchObject({
    shard: 2,
    budget: 900,
    join: ['/dns4/a/tcp/1', '/dns4/b/tcp/2'],
  });
});

test.each([
  ['shard', { peers: 2, shard: 2 }, {}],
  ['MURMUR_PEERS', {}, { MURMUR_PEERS: 'four' }],
  ['listen', { listen: ['4001'] }, {}],
])('an invalid %s is named', async (field, options, env) => {
  expect((await failureOf(() => resolveLoopOptions(options, env, false), 'CONFIG_INVALID')).failure).toMatchObject({
    field,
  });
});
