/** @module-tag root */

import { spawnSync } from 'node:child_process';
import { existsSync, renameSync } from 'node:fs';
import { mkdir, readdir, readFile, rm } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { beforeEach, expect, test } from 'vitest';
import { openLaunch } from '../../bin/workloads/open-launch.ts';
import type { SshLaunch } from '../../runner/ssh/ssh-launch.ts';
import { cutOff, describeOnHosts, rejoin } from '../support/hosts.ts';
import { BuiltMurmur, until } from './built-murmur.ts';
import { Cluster, tryKill } from './cluster.ts';
import { noisyLoop } from './noisy-loop.ts';
import { RUNS, sshCommand } from './sshd.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const ARGUMENTS = ['two words', `it's "quoted"`, '$HOME `id` !x \\ *', 'line\n  break', ''];
const exists = (name: string) => existsSync(workplace.path(name));

/** Follows the only run like a launcher that has given up before it saw the start. This must not stop the run. */
async function followAfterMissedStart(): Promise<void> {
  const [run] = await readdir(workplace.path('runs'));
  await mkdir(workplace.path('runs/copy'));
  await workplace.write('runs/copy/launch.json', await readFile(workplace.path(`runs/${run}/launch.json`)));
  const missed = (await openLaunch(workplace.path('runs/copy'))) as SshLaunch;
  const detach = new AbortController();
  missed.fail(new Error('a host seemed lost'));
  const following = missed.follow(detach.signal);
  await delay(3_000);
  detach.abort();
  await following;
}

describeOnHosts('murmur launch of a script', () => {
  const cluster = new Cluster(workplace, 2);

  beforeEach(async () => {
    for (const name of ['enough', 'trains-0', 'trains-1']) await rm(workplace.path(name), { force: true });
    const afterStep =
      "console.log('step', swarm.steps); if (swarm.steps > 9) fs.writeFileSync('trains-' + swarm.shard, ''); await delay(100);";
    await workplace.write('my loop.mjs', noisyLoop({ afterStep, condition: "!fs.existsSync('enough')" }));
  });

  test("survives a follower that has missed its start, a hangup, a lost host, a killed copy and a host's shutdown", async () => {
    const running = cluster.launch('--timeout=8', '--json', '--', 'node', 'my loop.mjs', ...ARGUMENTS);
    await until(() => exists('trains-0') && running.stderr.includes('[1] step 20'));
    await followAfterMissedStart();
    running.kill('SIGHUP');
    cutOff(cluster.hosts, 'second');
    await until(() => running.stderr.includes('lost root@10.0.0.3'));
    rejoin(cluster.hosts, 'second');
    await until(() => running.stderr.includes('is responding again'));
    cluster.kill('first', /^node my loop/);
    await until(() => /restart 1 of 3.*\[0\] step/s.test(running.stderr));
    const steps = [...running.stderr.matchAll(/^\[1\] step (\d+)\n/gm)].map(([, step]) => Number(step));
    expect(steps).toEqual(steps.map((_, index) => steps[0]! + index));
    cluster.kill('second', /^\S+ agent\.mjs/, 'SIGTERM');
    await until(() => /is gone; restart 1 of 3.*\[1\] step/s.test(running.stderr));
    await workplace.write('enough', '');
    const { status, stdout, stderr } = await running.ended;

    expect(status, stderr).toBe(0);
    const peers = Array(2).fill({ starts: 2, ending: 'finished' });
    expect(JSON.parse(stdout)).toMatchObject({ fingerprint: expect.any(String), peers });
    expect(stderr).toContain(`[1] arguments ${JSON.stringify(ARGUMENTS)}`);
    expect([await cluster.leftOn('first'), await cluster.leftOn('second')]).toEqual([[], []]);
  });

  test.each([
    [['--', 'node', 'other.mjs'], /has no "other.mjs" in \/.*--workdir/],
    [
      ['--', 'bare/bin/python', '-u', 'my loop.mjs'],
      /lacks the Python package.*bare\/bin\/python -m pip install 'git\+URL#subdirectory=python'/,
    ],
    [['--workdir=/nowhere', '--', 'true'], /has no folder \/nowhere/],
  ])('says what a host lacks for %j', async (args, message) => {
    if (!exists('bare')) spawnSync('python3', ['-m', 'venv', '--without-pip', workplace.path('bare')]);
    expect(await cluster.launch(...args).ended).toMatchObject({ status: 2, stderr: expect.stringMatching(message) });
    expect(await cluster.leftOn('first')).toEqual([]);
  });

  test("names a host's stale module, and --copy sends this folder without touching the host's", async () => {
    const project = `it's a $project`;
    const loop = `import { shift } from './shift.mjs';\n${noisyLoop()}
      fs.writeFileSync('saved.json', JSON.stringify([shift, process.env.TOKEN, process.env.RATE, fs.readdirSync('.')]));`;
    for (const [home, shift] of Object.entries({ laptop: 0, first: 0, second: 1 })) {
      await mkdir(workplace.path(`${home}/${project}`), { recursive: true });
      const files = {
        'loop.mjs': loop,
        'shift.mjs': `export const shift = ${shift};`,
        '.gitignore': '*.bin',
        'data.bin': '',
      };
      for (const [name, text] of Object.entries(files)) await workplace.write(`${home}/${project}/${name}`, text);
    }
    const [token, rate] = [`s3cret "a" 'b' $c`, 's3cret=\n2'];
    const folder = workplace.path(`laptop/${project}`);
    const launch = (...flags: string[]) => {
      const hosts = [
        '--hosts',
        workplace.path('hosts'),
        '--ssh',
        sshCommand(workplace, cluster.hosts),
        '--workdir',
        project,
      ];
      return new BuiltMurmur(['launch', ...hosts, ...flags, '--', 'node', 'loop.mjs'], folder, [], { TOKEN: token });
    };
    const stale = await launch().ended;
    expect([stale.status, stale.stderr]).toEqual([2, expect.stringContaining('shift.mjs on root@10.0.0.3:2222')]);
    expect(exists(`first/${project}/pids`)).toBe(false);

    const copying = launch('--copy', '--env=TOKEN', '--env', `RATE=${rate}`);
    await until(() => copying.stdout.includes('arguments'));
    expect(spawnSync('ps', ['-eww', '-o', 'args'], { encoding: 'utf8' }).stdout).not.toContain('s3cret');
    const { status, stdout, stderr } = await copying.ended;
    expect([status, stderr]).toEqual([0, expect.stringContaining('copying 3 files to each host')]);
    const run = `${folder}/runs/${await readdir(`${folder}/runs`)}`;
    const saved = JSON.parse(await readFile(`${run}/hosts/1/saved.json`, 'utf8'));
    expect(saved).toEqual([0, token, rate, ['.gitignore', 'loop.mjs', 'pids', 'runs', 'shift.mjs']]);
    expect(stdout + stderr + spawnSync('grep', ['-rl', '--exclude=saved.json', 's3cret', run]).stdout).not.toMatch(
      /s3cret|launch\.json|journal/,
    );
    expect((await readdir(workplace.path(`second/${project}`))).sort()).toEqual([
      '.gitignore',
      'data.bin',
      'loop.mjs',
      'shift.mjs',
    ]);
    expect(await readFile(workplace.path(`second/${project}/shift.mjs`), 'utf8')).toContain('1');
  });

  test('starts its copies together, beside another launch', async () => {
    const first = cluster.launch('--', 'node', 'my loop.mjs');
    await until(() => exists('trains-0') && exists('trains-1'));
    // The first copy joins only after the second one has started.
    const meeting = `import { existsSync, writeFileSync } from 'node:fs';
      writeFileSync('started-' + process.env.MURMUR_SHARD, '');
      while (!existsSync('started-1')) await new Promise((done) => setTimeout(done, 50));
      if (!existsSync(process.env.MURMUR_STARTING)) process.exit(8);`;
    await workplace.write('meeting.mjs', meeting + noisyLoop());
    const second = await cluster.launch('--json', '--', 'node', 'meeting.mjs').ended;
    expect(second.status, second.stderr).toBe(0);
    expect(JSON.parse(second.stdout).peers).toMatchObject([{ starts: 1 }, { starts: 1 }]);
    const taken = await cluster.launch('--port=4001', '--', 'node', 'meeting.mjs').ended;
    expect([taken.status, taken.stderr]).toEqual([1, expect.stringContaining('omit --port')]);
    await workplace.write('enough', '');
    expect((await first.ended).status).toBe(0);
  });

  test('ends a restarted epoch loop with the others', async () => {
    const afterStep = `if (swarm.shard === 1 && swarm.steps === 9 && !fs.existsSync('crashed')) { fs.writeFileSync('crashed', ''); process.exit(1); }
      if (swarm.shard === 1 && process.env.MURMUR_RESTARTS === '1') fs.writeFileSync('enough', '');
      if (swarm.shard === 1 && swarm.done) w.set(w.map((value) => value + 0.2));
      await delay(50);`;
    // The restarted loop ignores `done`, and its late steps lead away from the optimum.
    const condition =
      "swarm.shard === 0 ? !fs.existsSync('enough') || swarm.steps < 100 : !swarm.done || (globalThis.late = (globalThis.late ?? 0) + 1) < 60";
    await workplace.write('epochs.mjs', noisyLoop({ afterStep, condition }));
    const { status, stdout, stderr } = await cluster.launch('--json', '--', 'node', 'epochs.mjs').ended;
    expect(status, stderr).toBe(0);
    const { warnings, peers } = JSON.parse(stdout);
    expect(warnings).toContain('RESTART_OUTRAN');
    for (const { finalScores } of peers) expect(finalScores.loss).toBeLessThan(0.2);
  });

  test('gives a second join a new run, and keeps the checkpoints if saving fails', async () => {
    const again = `const second = await joinSwarm({ tensors: { v: new Float32Array(3) } });
      console.log('second run at step', second.steps);
      await second.finish();
      process.exitCode = second.isMain ? 9 : 0;`;
    await workplace.write('twice.mjs', noisyLoop() + again);
    const { status, stdout, stderr } = await cluster.launch('--', 'node', 'twice.mjs').ended;
    expect([status, stdout.match(/second run at step 0/g)?.length], stdout + stderr).toEqual([1, 2]);
    expect(stderr).toMatch(/checkpoints of root@10.0.0.2:2222 remain.*\[0\] exited with status 9/s);
  });

  test('restarts on a wiped host, and ends without one that never returns', async () => {
    const running = cluster.launch('--timeout=8', '--json', '--', 'node', 'my loop.mjs');
    await until(() => running.stderr.includes('[1] step 20'));
    const agents = cluster
      .processesOn('second')
      .filter(({ command }) => /agent\.mjs|^node my loop|sidecar/.test(command));
    renameSync(workplace.path(`second/${RUNS}`), workplace.path('second/wiped'));
    // The script and its sidecar may exit as soon as their parent is dead.
    for (const { pid } of agents) tryKill(pid, 'SIGKILL');
    await until(() => /is gone; restart 1 of 3.*\[1\] step/s.test(running.stderr));
    cutOff(cluster.hosts, 'second');
    await until(() => /\[1\] step.*\[1\] arguments.*lost root@10.0.0.3/s.test(running.stderr));
    await workplace.write('enough', '');
    const { status, stdout, stderr } = await running.ended;
    // One of two peers is no majority, so `finish` throws, and the checkpoint is kept.
    expect([status, JSON.parse(stdout).peers], stderr).toMatchObject([1, [{ starts: 1, cutOff: true }, { starts: 2 }]]);
    expect(stderr).toContain('the checkpoints of root@10.0.0.2:2222 remain');
    expect(stderr).toContain('cannot reach root@10.0.0.3');
  });
});
