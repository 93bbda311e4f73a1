import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { availableParallelism } from 'node:os';
import { expect, test } from 'vitest';
import { hostAddress } from '../../protocols/transports/libp2p/host-port.ts';
import { launchedPlace, localPlace, threadsOfProcess } from '../../runner/local/launcher-environment.ts';
import { failureOf } from '../support/failures.ts';

test.each([
  [
    'Slurm',
    { SLURM_PROCID: '5', SLURM_NTASKS: '8', SLURM_LOCALID: '1', SLURM_STEP_NODELIST: 'gpu[02-04,7],login' },
    { rank: 5, size: 8, localRank: 1, firstHost: 'gpu02' },
  ],
  [
    'Slurm on one node',
    { SLURM_PROCID: '0', SLURM_NTASKS: '4', SLURM_LOCALID: '0', SLURM_JOB_NODELIST: 'n1,n2' },
    { rank: 0, size: 4, localRank: 0, firstHost: 'n1' },
  ],
  [
    'torchrun',
    { RANK: '3', WORLD_SIZE: '4', LOCAL_RANK: '1', MASTER_ADDR: '10.0.0.1', MASTER_PORT: '29500' },
    { rank: 3, size: 4, localRank: 1, firstHost: '10.0.0.1' },
  ],
  [
    'torchrun in a task of Slurm',
    {
      ...{ SLURM_PROCID: '1', SLURM_NTASKS: '2', SLURM_LOCALID: '0', SLURM_STEP_NODELIST: 'n[1-2]' },
      ...{ TORCHELASTIC_RUN_ID: 'x', RANK: '3', WORLD_SIZE: '4', LOCAL_RANK: '1', MASTER_ADDR: 'n1' },
    },
    { rank: 3, size: 4, localRank: 1, firstHost: 'n1' },
  ],
  [
    'Open MPI',
    {
      OMPI_COMM_WORLD_RANK: '2',
      OMPI_COMM_WORLD_SIZE: '4',
      OMPI_COMM_WORLD_LOCAL_RANK: '0',
      MASTER_ADDR: 'node-a',
    },
    { rank: 2, size: 4, localRank: 0, firstHost: 'node-a' },
  ],
  [
    'Open MPI on one host',
    {
      OMPI_COMM_WORLD_RANK: '1',
      OMPI_COMM_WORLD_SIZE: '4',
      OMPI_COMM_WORLD_LOCAL_SIZE: '4',
      OMPI_COMM_WORLD_LOCAL_RANK: '1',
    },
    { rank: 1, size: 4, localRank: 1, firstHost: '127.0.0.1' },
  ],
  [
    'an indexed job of Kubernetes',
    { JOB_COMPLETION_INDEX: '7', MASTER_ADDR: 'run-0.run' },
    { rank: 7, size: null, localRank: 0, firstHost: 'run-0.run' },
  ],
])('%s tells a peer its place', (_, env, place) => {
  expect(launchedPlace(env)).toEqual(place);
});

test.each([
  ['nobody has told anything', {}, /^--listen: no address was given and no launcher/],
  [
    'the first host is not known',
    { RANK: '1', WORLD_SIZE: '2' },
    /^MASTER_ADDR: the variable is not set, and RANK alone/,
  ],
  ['a rank is no number', { RANK: 'one', MASTER_ADDR: 'n1' }, /^--listen: no address was given/],
])('where %s, that is said', async (_, env, message) => {
  expect((await failureOf(() => launchedPlace(env), 'CONFIG_INVALID')).message).toMatch(message);
});

test.each([
  ['n1', '/dns4/n1/tcp/4001'],
  ['10.0.0.1', '/ip4/10.0.0.1/tcp/4001'],
  ['fd00::1', '/ip6/fd00::1/tcp/4001'],
])('%s is dialed as %s', (host, address) => {
  expect(hostAddress(host, 4001)).toBe(address);
});

test('processes that one launcher has started on a host share its processors', () => {
  const all = availableParallelism();
  expect(threadsOfProcess({})).toBe(all);
  expect(threadsOfProcess({ LOCAL_WORLD_SIZE: `${all}` })).toBe(1);
  expect(threadsOfProcess({ OMPI_COMM_WORLD_LOCAL_SIZE: `${8 * all}` })).toBe(1);
});

const batchScript = { SLURM_PROCID: '0', SLURM_LOCALID: '0', SLURM_NTASKS: '4', SLURM_JOB_NODELIST: 'n[1-2]' };
const step = {
  ...batchScript,
  SLURM_PROCID: '3',
  SLURM_LOCALID: '1',
  SLURM_STEP_NODELIST: 'n[1-2]',
  SLURM_STEP_TASKS_PER_NODE: '2(x2)',
  SLURM_NODEID: '1',
};
const openMpi = (rank: number, size: number, localRank: number, localSize: number) => ({
  OMPI_COMM_WORLD_RANK: `${rank}`,
  OMPI_COMM_WORLD_SIZE: `${size}`,
  OMPI_COMM_WORLD_LOCAL_RANK: `${localRank}`,
  OMPI_COMM_WORLD_LOCAL_SIZE: `${localSize}`,
});
const torch = { RANK: '3', WORLD_SIZE: '4', LOCAL_RANK: '1', LOCAL_WORLD_SIZE: '2' };

test.each([
  ['Open MPI in a batch script', { ...batchScript, ...openMpi(3, 4, 1, 2) }],
  [
    'Open MPI under a daemon whose step omits the first node',
    { ...batchScript, SLURM_NTASKS: '1', SLURM_STEP_NODELIST: 'n2', ...openMpi(3, 4, 1, 2) },
  ],
  [
    'MPICH in a batch script',
    { ...batchScript, PMI_RANK: '3', PMI_SIZE: '4', MPI_LOCALRANKID: '1', MPI_LOCALNRANKS: '2' },
  ],
  ['torchrun under Open MPI', { ...batchScript, ...openMpi(1, 2, 0, 1), ...torch, TORCHELASTIC_RUN_ID: 'x' }],
  ['a loop in a batch script', { ...batchScript, ...torch }],
  ['srun --mpi=pmi2', { ...step, PMI_RANK: '3', PMI_SIZE: '4' }],
  ['srun under mpirun -n 1', { ...step, ...openMpi(0, 1, 0, 1) }],
  ['srun with a RANK left over from the batch script', { ...step, RANK: '0', WORLD_SIZE: '4', LOCAL_RANK: '0' }],
])('the innermost launcher wins: %s', (_, env) => {
  expect(launchedPlace(env)).toEqual({ rank: 3, size: 4, localRank: 1, firstHost: 'n1' });
  expect(localPlace(env)).toEqual({ localRank: 1, localSize: 2 });
});

if (process.platform === 'linux')
  test('variables that a Slurm task inherited do not override its rank', async () => {
    const env = { ...step, ...openMpi(0, 4, 0, 4) };
    const script = `SLURM_TASK_PID=$$ exec sh -c 'echo started; read line'`;
    const task = spawn('sh', ['-c', script], { env: { ...env, PATH: process.env['PATH'] } });
    await once(task.stdout, 'data');
    const inherited = launchedPlace({ ...env, SLURM_TASK_PID: `${task.pid}` });
    const setLater = launchedPlace({ ...env, ...openMpi(2, 4, 2, 4), SLURM_TASK_PID: `${task.pid}` });
    task.stdin.end();
    expect(inherited.rank).toBe(3);
    expect(setLater.rank).toBe(2);
  });

test.each([
  [{}, { localRank: 0, localSize: null }],
  [
    { LOCAL_RANK: '2', LOCAL_WORLD_SIZE: '4' },
    { localRank: 2, localSize: 4 },
  ],
  [
    { ...step, SLURM_STEP_TASKS_PER_NODE: '4(x2),3,1', SLURM_NODEID: '2' },
    { localRank: 1, localSize: 3 },
  ],
])('the local place in %o', (env, place) => {
  expect(localPlace(env)).toEqual(place);
});
