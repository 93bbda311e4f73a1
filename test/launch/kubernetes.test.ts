/** @module-tag root */
import { existsSync, globSync, readFileSync } from 'node:fs';
import { beforeAll, expect, test } from 'vitest';
import { type BuiltMurmur, until } from '../end-to-end/built-murmur.ts';
import { PACED } from '../end-to-end/cluster.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { PYTHON } from '../run/python.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { KubernetesEngine } from './engines.ts';
import { EPOCHS, FIT } from './programs.ts';

const workplace = new Workplace();

describeOnHosts('on Kubernetes', () => {
  const cluster = new KubernetesEngine(workplace);
  const printed = (launcher: BuiltMurmur, pattern: RegExp, times: number) =>
    until(() => (launcher.stderr.match(pattern)?.length ?? 0) >= times);
  const pod = (index: number) =>
    `$(kubectl get pods --selector batch.kubernetes.io/job-completion-index=${index} --field-selector status.phase=Running --output name)`;

  beforeAll(async () => {
    await workplace.write('fit.mjs', FIT);
    await workplace.write('epochs.py', EPOCHS);
  });

  test('a PyTorch script whose image lacks the package outlives a suspended Job, and takes each step once', async () => {
    const launcher = cluster.launch('--peers=2', '--json', '--', PYTHON, 'epochs.py', '0.1');
    await printed(launcher, /^\[\d\] epoch 1$/gm, 2);
    const suspend = (value: boolean) =>
      cluster.shell(`kubectl patch $(kubectl get jobs --output name) --patch '{"spec":{"suspend":${value}}}'`);
    await suspend(true);
    await printed(launcher, /the job is queued: the Job is suspended/g, 1);
    await suspend(false);

    const { status, stdout, stderr } = await launcher.ended;
    expect(status, stderr).toBe(0);
    const peer = { starts: 2, samples: 120, ending: 'finished', finalScores: { loss: expect.closeTo(0, 3) } };
    expect(JSON.parse(stdout)).toMatchObject({ fingerprintsEqual: true, peers: [peer, peer] });
    expect(existsSync(workplace.path(`${/runs\/epochs[\w-]+/.exec(stderr)![0]}/hosts/0/model.pt`))).toBe(true);
  });

  test('a deleted pod and a killed pod are replaced, and the pods print their progress', async () => {
    const endless = ['target.value=1', 'limits.samples=1000000000', 'limits.seconds=600'].map(
      (each) => `--set=${each}`,
    );
    const launcher = cluster.launch('small.mjs', '--peers=2', '--json', ...endless, ...PACED);
    const starts = async (): Promise<number[]> => {
      const { peers } = JSON.parse((await cluster.start('status', '--json').ended).stdout);
      return peers.map(({ state, starts }: { state: string; starts: number }) => (state === 'training' ? starts : 0));
    };
    const restarted = (index: number) =>
      until(() => {
        const [mirror] = globSync(workplace.path(`runs/*/hosts/${index}.journal`));
        return readFileSync(mirror!, 'utf8').split('"type":"started"').length > 2;
      });
    await printed(launcher, /training, 2 members/g, 2);
    expect((await cluster.shell(`kubectl logs ${pod(1)}`)).join('\n')).toMatch(
      /training started with 2 members.*round \d/s,
    );
    await cluster.shell(`kubectl delete ${pod(0)}`);
    await restarted(0);
    await until(async () => `${await starts()}` === '2,1');
    await cluster.shell(`kubectl annotate ${pod(1)} test/kill=now`);
    await restarted(1);
    await until(async () => `${await starts()}` === '2,2');
    launcher.interruptGroup();

    const { stdout, stderr } = await launcher.ended;
    expect(stderr).toMatch(/\[0\] on murmur-small-\w+-0 was stopped by the scheduler.*to resume/s);
    expect(JSON.parse(stdout)).toMatchObject({ peers: [{ file: 'replicas/0.mur' }, { file: 'replicas/1.mur' }] });
    expect(await cluster.leftovers()).toEqual([]);
  });

  test('no peer trains while another is queued, and the reason is shown', async () => {
    const launcher = cluster.launch('--peers=2', '--cpus=7', '--json', '--', 'node', 'fit.mjs', '1', '50');
    await printed(launcher, /some peers are queued: Unschedulable: 0\/1 nodes are available: 1 Insufficient cpu/g, 1);
    const logs = () =>
      cluster.shell('kubectl logs $(kubectl get pods --field-selector status.phase=Running --output name)');
    await until(async () => (await logs()).includes('murmur: waiting for 1 of 2 tasks to start'));
    const stopped = await cluster.start('stop').ended;
    expect([stopped.status, (await launcher.ended).stderr]).toEqual([0, expect.not.stringContaining('begins at')]);
    expect([await cluster.leftovers(), await cluster.stored()]).toEqual([[], []]);
  });

  test.each([
    [['--peers=9'], /the quota team has room for 8 of the 9 pods/],
    [['--patch=spec: {template: {spec: {hostNetwork: true}}}'], /violates PodSecurity "restricted/],
    [['--patch=spec: {backofLimit: 1}'], /unknown field "(spec\.)?backofLimit"/],
    [['--volume=datasets:/data'], /no volume claim datasets/],
    [['--scratch=/data'], /\/data is not on a volume/],
    [['--namespace=default'], /in the namespace default, you may not create jobs/],
    [['--context=nowhere'], /context .*nowhere/],
  ])('%j is refused before anything is created', async (flags, message) => {
    const { status, stderr } = await cluster.launch('--peers=2', ...flags, '--', 'node', 'fit.mjs').ended;
    expect([status, stderr, existsSync(workplace.path('runs'))]).toEqual([2, expect.stringMatching(message), false]);
  });

  test('a cluster without shared storage is named, and nothing is left there', async () => {
    const admin = 'kubectl --context admin --namespace bare';
    await cluster.shell(`${admin} create namespace bare; ${admin} wait --for create serviceaccount/default`);
    const { status, stderr } = await cluster.launch(
      '--context=admin',
      '--namespace=bare',
      '--peers=2',
      '--',
      'node',
      'fit.mjs',
    ).ended;
    expect([status, stderr]).toEqual([
      2,
      expect.stringMatching(/no pod can start \(FailedBinding.*ReadWriteMany volume/),
    ]);
    await until(async () => (await cluster.shell(`${admin} get jobs,pods,secrets,pvc --output name`)).length === 0);
  });

  test("the objects of a dry run train when they are submitted by hand, on the user's volume", async () => {
    const spec = { accessModes: ['ReadWriteMany'], resources: { requests: { storage: '1Gi' } } };
    await workplace.write(
      'claim.json',
      JSON.stringify({ apiVersion: 'v1', kind: 'PersistentVolumeClaim', metadata: { name: 'team' }, spec }),
    );
    await cluster.shell('kubectl create --filename claim.json');
    const flags = ['--dry-run', '--volume=team:/team', `--scratch=/team/it's $(HOME) "$$"`, '--env=NOTE=secret value'];
    const prepared = await cluster.launch('--peers=2', ...flags, '--', 'node', 'fit.mjs', '2', '60').ended;
    expect([prepared.status, await cluster.leftovers()], prepared.stderr).toEqual([0, []]);
    expect(prepared.stdout).not.toMatch(/kind: Secret|secret value/);
    const steps = prepared.stderr.match(/^ {2}kubectl .*/gm)!.join('\n');
    expect(readFileSync(workplace.path(/\S+job\.yaml/.exec(steps)![0]), 'utf8')).toBe(prepared.stdout);
    await cluster.shell(steps);
    expect(await cluster.shell(`kubectl get secrets --output 'jsonpath={..ownerReferences[0].kind}{"\\n"}'`)).toEqual([
      'Job',
    ]);

    const { status, stderr } = await cluster.start('attach', '--json').ended;
    expect(status, stderr).toBe(0);
    expect([await cluster.leftovers(), await cluster.shell(`find ${cluster.folder}/volumes -path '*HOME*/*'`)]).toEqual(
      [[], []],
    );
  });
});
