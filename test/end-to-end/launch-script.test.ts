/** @module-tag root */
import { spawnSync } from 'node:child_process';
import { existsSync, renameSync } from 'node:fs';
import { readdir, readFile, rm } from 'node:fs/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Hosts } from '../../runner/local/hosts.ts';
import { cutOff, describeOnHosts, rejoin } from '../support/hosts.ts';
import { until, wholeLines } from './built-murmur.ts';
import { noisyLoop } from './noisy-loop.ts';
import { createSshKeys, hasSsh, LOGIN, sshCommand, startSshd } from './sshd.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const ARGUMENTS = ['two words', `it's "quoted"`, '$HOME `id` !x \\ *', 'line\n  break', ''];
const exists = (name: string) => existsSync(workplace.path(name));

describeOnHosts('murmur launch of a script', () => {
  let hosts: Hosts;
  const launch = (...args: string[]) =>
    workplace.start('launch', '--hosts=hosts', '--ssh', sshCommand(workplace, hosts), ...args);
  const leftOn = (host: string) => readdir(workplace.path(`${host}/tmp`));

  beforeAll(async () => {
    if (!hasSsh) return;
    await createSshKeys(workplace);
    hosts = await Hosts.start({ launcher: ['10.0.0.1'], first: ['10.0.0.2'], second: ['10.0.0.3'] });
    for (const host of ['first', 'second']) await startSshd(workplace, hosts, host, workplace.folder, LOGIN);
    await workplace.write('hosts', 'root@10.0.0.2:2222\nroot@10.0.0.3:2222\n');
    const afterStep =
      "console.log('step', swarm.steps); if (swarm.steps > 9) fs.writeFileSync('trains-' + swarm.shard, ''); await delay(100);";
    await workplace.write('my loop.mjs', noisyLoop({ afterStep, condition: "!fs.existsSync('enough')" }));
  });
  afterAll(() => hosts?.close());

  test.runIf(hasSsh)(
    'survives a lost host and a killed copy, and ends with one model',
    { timeout: 300_000 },
    async () => {
      const running = launch('--timeout=8', '--json', '--', process.execPath, 'my loop.mjs', ...ARGUMENTS);
      await until(() => exists('trains-0') && exists('trains-1'));
      cutOff(hosts, 'second');
      await until(() => running.stderr.includes('lost root@10.0.0.3'));
      rejoin(hosts, 'second');
      await until(() => running.stderr.includes('is responding again'));
      process.kill(Number(wholeLines(await readFile(workplace.path('pids'), 'utf8'))[0]), 'SIGKILL');
      await until(() => /restart 1 of 3.*\[0\] step/s.test(running.stderr));
      await workplace.write('enough', '');
      const { status, stdout, stderr } = await running.ended;

      expect(status, stderr).toBe(0);
      const peers = [2, 1].map((starts) => ({ starts, ending: 'finished' }));
      expect(JSON.parse(stdout)).toMatchObject({ fingerprint: expect.any(String), peers });
      expect(stderr).toContain(`[1] arguments ${JSON.stringify(ARGUMENTS)}`);
      expect(stderr).not.toContain('without a key');
      const steps = [...stderr.matchAll(/^\[1\] step (\d+)$/gm)].map(([, step]) => Number(step));
      expect(steps).toEqual(steps.map((_, index) => steps[0]! + index));
      expect([await leftOn('first'), await leftOn('second')]).toEqual([[], []]);
    },
  );

  test.runIf(hasSsh).each([
    [['--', 'no-such-python', 'train.py'], /10.0.0.2:2222 has no program "no-such-python"/],
    [['--', process.execPath, 'other.mjs'], /has no "other.mjs" in \/.*--workdir/],
    [['--', 'bare/bin/python', '-u', 'my loop.mjs'], /lacks the Python package.*murmuration-swarm/],
    [['--workdir=/nowhere', '--', 'true'], /has no folder \/nowhere/],
  ])('says what a host lacks for %j', async (args, message) => {
    if (!exists('bare')) spawnSync('python3', ['-m', 'venv', '--without-pip', workplace.path('bare')]);
    expect(await launch(...args).ended).toMatchObject({ status: 2, stderr: expect.stringMatching(message) });
    expect(await leftOn('first')).toEqual([]);
  });

  test.runIf(hasSsh)('stops all copies on an interrupt, and keeps their checkpoints', async () => {
    for (const name of ['enough', 'pids']) await rm(workplace.path(name), { force: true });
    const running = launch('--json', '--', process.execPath, 'my loop.mjs');
    await until(() => running.stderr.includes('[1] step 20'));
    running.kill('SIGINT');
    const { status, stderr } = await running.ended;
    expect(status).toBe(1);
    const [, state] = /checkpoints of root@10.0.0.3:2222 remain in (\S+);/.exec(stderr) ?? [];
    expect((await readdir(`${state}/1/run-1`)).join()).toContain('checkpoint');
    for (const pid of wholeLines(await readFile(workplace.path('pids'), 'utf8')))
      expect(() => process.kill(Number(pid), 0)).toThrow('ESRCH');
  });

  test.runIf(hasSsh)('gives a second join a new run, and keeps the checkpoints if saving fails', async () => {
    const again = `const second = await joinSwarm({ tensors: { v: new Float32Array(3) } });
      console.log('second run at step', second.steps);
      await second.finish();
      process.exitCode = second.isMain ? 9 : 0;`;
    await workplace.write('twice.mjs', noisyLoop() + again);
    const { status, stdout, stderr } = await launch('--', process.execPath, 'twice.mjs').ended;
    expect([status, stdout.match(/second run at step 0/g)?.length], stdout + stderr).toEqual([1, 2]);
    expect(stderr).toMatch(/checkpoints of root@10.0.0.2:2222 remain.*\[0\] exited with status 9/s);
  });

  test.runIf(hasSsh)(
    'restarts on a wiped host, and finishes without one that never returns',
    { timeout: 600_000 },
    async () => {
      const remove = (name: string) => rm(workplace.path(name), { recursive: true, force: true });
      for (const name of ['enough', 'trains-1', 'second/tmp']) await remove(name);
      const running = launch('--timeout=8', '--json', '--', process.execPath, 'my loop.mjs');
      await until(() => exists('trains-1'));
      const attempt = workplace.path(`second/tmp/${(await leftOn('second'))[0]}/1-0`);
      const [parent, group] = await Promise.all(
        ['parent', 'pid'].map((name) => readFile(`${attempt}/${name}`, 'utf8')),
      );
      renameSync(workplace.path('second/tmp'), workplace.path('second/wiped'));
      for (const pid of [Number(parent), -Number(group)]) process.kill(pid, 'SIGKILL');
      await until(() => /is gone; restart 1 of 3.*\[1\] step/s.test(running.stderr));
      cutOff(hosts, 'second');
      await until(() => running.stderr.includes('lost root@10.0.0.3'));
      await workplace.write('enough', '');
      const { stdout, stderr } = await running.ended;
      expect(JSON.parse(stdout).peers, stderr).toMatchObject([{ starts: 1, ending: 'finished' }, { starts: 2 }]);
      expect(stderr).toContain('gave up on root@10.0.0.3');
    },
  );
});
