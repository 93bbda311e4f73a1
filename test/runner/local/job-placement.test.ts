import { once } from 'node:events';
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { resolveLoopOptions } from '../../../loop/process/loop-options.ts';
import { freePort } from '../../../runner/local/free-port.ts';
import { onAllInterfaces } from '../../../runner/local/interfaces.ts';
import { claimJobPort, jobAddresses, stateOfRank } from '../../../runner/local/job-placement.ts';

const slurm = (job: string, rank: string, step = '0') => ({
  ...{ SLURM_JOB_ID: job, SLURM_STEP_ID: step, SLURM_STEP_NODELIST: 'n1' },
  ...{ SLURM_PROCID: rank, SLURM_LOCALID: rank, SLURM_NTASKS: '2' },
});
const torchrun = (job: string, rank: string) => ({
  ...{ MASTER_ADDR: 'n1', MASTER_PORT: job, TORCHELASTIC_RUN_ID: 'none' },
  ...{ RANK: rank, LOCAL_RANK: rank, WORLD_SIZE: '2' },
});
const openMpi = (job: string, rank: string) => ({
  ...{ MASTER_ADDR: 'n1', PMIX_NAMESPACE: job },
  ...{ OMPI_COMM_WORLD_RANK: rank, OMPI_COMM_WORLD_LOCAL_RANK: rank, OMPI_COMM_WORLD_SIZE: '2' },
});

test.each([
  ['Slurm', slurm],
  ['Slurm, as steps of one job', (step: string, rank: string) => slurm('7', rank, step)],
  ['torchrun', torchrun],
  ['Open MPI', openMpi],
])('two jobs under %s have their own ports and identities', (_, variables) => {
  const [first, second, other] = [variables('101', '0'), variables('101', '1'), variables('102', '1')].map((env) =>
    jobAddresses(env),
  );
  expect(second).toEqual({ job: first!.job, listen: onAllInterfaces(0), join: first!.join });
  expect(second!.join).toEqual(first!.jobPorts!.map((port) => `/dns4/n1/tcp/${port}`));
  expect(other!.job).not.toBe(first!.job);
  expect(other!.join.filter((address) => first!.join.includes(address))).toEqual([]);
});

test("the first node is also dialed at srun's address, because its name may not be in DNS", () => {
  const env = { ...slurm('1', '1'), SLURM_LAUNCH_NODE_IPADDR: '10.0.0.1' };
  expect(jobAddresses(env, 5000).join).toEqual(['/dns4/n1/tcp/5000', '/ip4/10.0.0.1/tcp/5000']);
  expect(jobAddresses({ ...env, MASTER_ADDR: 'first' }, 5000).join).toEqual(['/dns4/first/tcp/5000']);
});

test('an explicit port or join address is used as given', () => {
  expect(jobAddresses(slurm('1', '1'), 5000)).toMatchObject({
    listen: onAllInterfaces(5001),
    join: ['/dns4/n1/tcp/5000'],
  });
  const options = resolveLoopOptions({ join: ['n9:4001'] }, slurm('1', '1'), false);
  expect(options).toMatchObject({ listen: onAllInterfaces(4002), join: ['/dns4/n9/tcp/4001'] });
  expect(options.job).toBeUndefined();
});

test('rank 0 passes over a port that is in use', async () => {
  const server = createServer().listen(0);
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const [busy, free] = [(server.address() as { port: number }).port, await freePort()];
  expect((await claimJobPort({ jobPorts: [busy, free] })).listen![0]).toBe(`/ip4/0.0.0.0/tcp/${free}`);
  await expect(claimJobPort({ jobPorts: [busy] })).rejects.toThrow('all ports of this job are in use');
});

test.each([
  ['a batch script', {}],
  ['the shell of salloc', { SLURM_STEP_ID: '4294967290' }],
])('%s of several tasks names the missing srun', (_, step) => {
  const env = { SLURM_JOB_ID: '1', SLURM_JOB_NODELIST: 'n1', SLURM_PROCID: '0', SLURM_NTASKS: '4', ...step };
  expect(() => resolveLoopOptions({}, env, false)).toThrow('put srun before the command');
  expect(resolveLoopOptions({ peers: 1 }, env, false).peers).toBe(1);
});

test('the ranks share a state folder, unless it is already that of one peer', async () => {
  const folder = join(await mkdtemp(join(tmpdir(), 'murmur-ranks-')), 'state');
  onTestFinished(() => rm(join(folder, '..'), { recursive: true }));
  expect(resolveLoopOptions({ state: folder }, slurm('1', '1'), false).state).toBe(join(folder, '1'));
  expect(['state-1', 'state/01', 'state-11'].map((each) => stateOfRank(each, 1))).toEqual([
    'state-1',
    'state/01',
    'state-11/1',
  ]);
  await mkdir(folder);
  await writeFile(join(folder, 'checkpoint'), '');
  expect(stateOfRank(folder, 1)).toBe(folder);
});
