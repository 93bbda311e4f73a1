/** @module-tag root */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { join as joinWords } from 'shlex';
import { beforeAll, expect, test } from 'vitest';
import { type BuiltMurmur, builtModule, until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { PYTHON } from '../run/python.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { resumeArguments, SlurmEngine } from './engines.ts';
import { EPOCHS, FIT } from './programs.ts';

const workplace = new Workplace();
const MURMUR = joinWords([process.execPath, builtModule]);

describeOnHosts('on Slurm', () => {
  const slurm = new SlurmEngine(workplace);
  const jobId = async () => (await slurm.shell('squeue --noheader --format %A'))[0]!;
  const drained = () => until(async () => (await slurm.shell('squeue --noheader')).length === 0);
  const jobsOf = async () => (await slurm.shell('scontrol show jobs --oneliner')).join('\n');
  const printed = (launcher: BuiltMurmur, pattern: RegExp, times: number) =>
    until(() => (launcher.stderr.match(pattern)?.length ?? 0) >= times);
  const requeued = async (job: string) => {
    await until(async () => (await slurm.shell(`squeue --noheader --jobs ${job} --format %T`))[0] === 'PENDING');
  };

  beforeAll(async () => {
    await workplace.write('fit.mjs', FIT);
    await workplace.write('epochs.py', EPOCHS);
  });

  test('a PyTorch script outlives a warning signal and its time limit, and takes each step once', async () => {
    const launcher = slurm.launch('--peers=2', '--json', '--sbatch=--time 10', '--', PYTHON, 'epochs.py', '0.6');
    await printed(launcher, /^\[\d\] epoch 1$/gm, 2);
    const job = await jobId();
    await slurm.shell(`scancel --signal USR1 ${job}`);
    await requeued(job);
    await printed(launcher, /joined as shard/g, 4);
    // Slurm checks time limits twice a minute.
    await slurm.shell(`scontrol update JobId=${job} EndTime=now+2`);
    await requeued(job);
    await slurm.shell(`scontrol update JobId=${job} TimeLimit=10`);

    const { status, stdout, stderr } = await launcher.ended;
    expect(status, stderr).toBe(0);
    const peer = { starts: 3, samples: 120, ending: 'finished', finalScores: { loss: expect.closeTo(0, 3) } };
    expect(JSON.parse(stdout)).toMatchObject({ fingerprintsEqual: true, peers: [peer, peer] });
    expect(existsSync(workplace.path(`${/runs\/epochs[\w-]+/.exec(stderr)![0]}/hosts/0/model.pt`))).toBe(true);
    expect(await jobsOf()).toMatch(new RegExp(`JobId=${job} .*JobState=COMPLETED .*Restarts=2 `));
  });

  test('a queued job shows its reason, and a run ends when its requeues are used up, or it is canceled', async () => {
    const endless = ['small.mjs', '--peers=2', '--json', '--set=target.value=1', '--set=limits.samples=1000000000'];
    const launcher = slurm.launch(...endless, '--max-requeues=0', '--sbatch=--hold');
    await printed(launcher, /the job is queued: JobHeldUser/g, 1);
    const [folder] = await slurm.stored();
    const files = readdirSync(workplace.path(`runs/jobs/${folder}`), { recursive: true, encoding: 'utf8' });
    const key = files.find((name) => name.endsWith('swarm.key'))!;
    expect(statSync(workplace.path(`runs/jobs/${folder}/${key}`)).mode & 0o777).toBe(0o600);
    await slurm.shell(`scontrol release ${await jobId()}`);
    await printed(launcher, /training, 2 members/g, 2);
    expect(readFileSync(workplace.path(`runs/jobs/${folder}/${join(key, '../slurm.log')}`), 'utf8')).toMatch(
      /^1: .* training started/m,
    );
    await slurm.shell(`scancel --signal USR2 ${await jobId()}`);
    const capped = await launcher.ended;
    expect([capped.status, capped.stderr]).toEqual([
      1,
      expect.stringMatching(/--max-requeues 0 is used up.*to resume/s),
    ]);
    expect(JSON.parse(capped.stdout)).toMatchObject({
      peers: [{ file: 'replicas/0.mur' }, { file: 'replicas/1.mur' }],
    });

    const second = slurm.launch(...endless, '--resume', /runs\/small[\w-]+/.exec(capped.stderr)![0]);
    await printed(second, /training, 2 members/g, 2);
    await slurm.shell(`scancel ${await jobId()}`);
    const canceled = await second.ended;
    expect([canceled.status, canceled.stderr]).toEqual([1, expect.stringMatching(/is CANCELLED.*to resume/s)]);
    expect(JSON.parse(canceled.stdout)).toMatchObject({ peers: [{ starts: 2 }, { starts: 2 }] });
    expect(await slurm.leftovers()).toEqual([]);

    // The first launch's command continues the second one.
    const third = await slurm.start(...resumeArguments(capped), '--dry-run').ended;
    const earlier = readFileSync(
      workplace.path(`${/runs\/small[\w-]+/.exec(third.stderr)![0]}/hosts/earlier.jsonl`),
      'utf8',
    );
    expect(earlier.match(/"type":"started"/g)).toHaveLength(4);
  });

  test.each([
    ['--partition nowhere', /invalid partition specified: nowhere/],
    ['--nodes 9', /sbatch|allocation failure/],
    ['--array 1-4', /cannot take --array; launch once for each trial/],
  ])('--sbatch %s is refused before anything is created', async (options, message) => {
    const { status, stderr } = await slurm.start(
      'launch',
      '--on=slurm',
      '--peers=9',
      '--sbatch',
      options,
      '--',
      'node',
      'fit.mjs',
    ).ended;
    expect([status, stderr, existsSync(workplace.path('runs'))]).toEqual([2, expect.stringMatching(message), false]);
  });

  test('the script of a dry run trains when it is submitted by hand, even if it inherits no variables', async () => {
    const scratch = `it's "my" $scratch #1`;
    const flags = ['--peers=2', '--cpus=1', '--dry-run', '--scratch', scratch, '--sbatch=--export NONE'];
    const prepared = await slurm.launch(...flags, '--', 'node', 'fit.mjs', '2', '60').ended;
    expect([prepared.status, await slurm.shell('squeue --noheader')], prepared.stderr).toEqual([0, []]);
    expect((await slurm.start('status').ended).stderr).toContain('has not been submitted');
    await workplace.write('job.sh', prepared.stdout);
    await slurm.shell('sbatch job.sh');

    const { status, stderr } = await slurm.start('attach', '--json').ended;
    expect([status, stderr], stderr).toEqual([0, expect.stringContaining('[1] begins at 0 with 1 of')]);
    expect(readdirSync(workplace.path(scratch))).toEqual([]);
  });

  test('a launch from another machine uses a login node', async () => {
    await workplace.write('ssh', `#!/bin/sh\nexport HOME=${workplace.path('home')}\nexec sh -c "$4"\n`);
    const flags = ['--login=me@login', '--ssh', `sh ${workplace.path('ssh')}`];
    const { status, stderr } = await slurm.launch('--peers=2', '--json', ...flags, '--', 'node', 'fit.mjs', '2', '60')
      .ended;
    expect(status, stderr).toBe(0);
    expect(readdirSync(workplace.path('home/.local/state/murmuration/runs'))).toEqual([]);
  });

  test("the user's own jobs that share their nodes and their key never meet, and a missing srun is named", async () => {
    await slurm.shell(`
      export MURMUR_KEY=$(openssl rand -hex 32)
      for goal in 1 2; do
        mkdir own-$goal
        sbatch --nodelist n1,n2 --ntasks-per-node 1 --chdir own-$goal --wrap "srun node ../fit.mjs $goal 100"
      done
      sbatch --ntasks 4 --output no-srun.out --wrap 'node fit.mjs 1 100'`);
    await drained();
    expect(readFileSync(workplace.path('no-srun.out'), 'utf8')).toContain('put srun before the command');
    for (const goal of [1, 2])
      expect(JSON.parse(readFileSync(workplace.path(`own-${goal}/it's a $model`), 'utf8')).w).toBeCloseTo(goal, 1);
  });

  test('the tasks of a job array share the runs of a comparison', async () => {
    const compare = 'compare small.mjs --strategies partial,dgc --seeds 2 --lengths 6000 --jobs 1 --json';
    await workplace.write('compare.sh', `#!/bin/sh\n${MURMUR} ${compare}\n`);
    const [job] = await slurm.shell('sbatch --parsable --array=1-2 --output=task-%a.log compare.sh');
    await drained();
    expect(await slurm.shell(`squeue --noheader --states all --jobs ${job} --array --format %T`)).toEqual(
      Array(2).fill('COMPLETED'),
    );
    const logs = [1, 2].map((task) => readFileSync(workplace.path(`task-${task}.log`), 'utf8'));
    expect(logs.join('\n').match(/ s \(\d+ of \d+/g)).toHaveLength(4);
    const last = await workplace.run(...compare.split(' '));
    expect(last.stderr.match(/reused from an earlier run/g)).toHaveLength(4);
  });
});
