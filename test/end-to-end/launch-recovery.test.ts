/** @module-tag root */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { cp, mkdir, readdir, readFile, readlink, rm, symlink } from 'node:fs/promises';
import { dirname } from 'node:path';
import { beforeEach, expect, onTestFinished, test } from 'vitest';
import { PYTHON } from '../run/python.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { BuiltMurmur, builtModule, until, wholeLines } from './built-murmur.ts';
import { Cluster, loginOf, PACED } from './cluster.ts';
import { noisyLoop } from './noisy-loop.ts';
import { RUNS, sshCommand } from './sshd.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const ENDLESS = [
  'small.mjs',
  '--peers=2',
  '--set=target.value=1',
  '--set=limits.samples=1e9',
  '--set=limits.seconds=600',
];

async function write(files: Record<string, string>): Promise<void> {
  for (const [name, text] of Object.entries(files)) {
    await mkdir(dirname(workplace.path(name)), { recursive: true });
    await workplace.write(name, text);
  }
}

describeOnHosts('murmur launch on lab machines', () => {
  const cluster = new Cluster(workplace, 2);
  const connection = () => ['--hosts', workplace.path('hosts'), '--ssh', sshCommand(workplace, cluster.hosts)];
  const launchIn = (folder: string, ...args: string[]) =>
    new BuiltMurmur(['launch', ...connection(), ...args], workplace.path(folder)).ended;
  const states = async () =>
    JSON.parse((await workplace.run('status', '--json')).stdout).peers.map(({ state }: never) => state);
  /** Waits until the latest process of each host, which is at least its nth, has trained. */
  const trainFor = (...starts: number[]) =>
    until(async () =>
      (await cluster.journals()).every((journal, host) => {
        const processes = journal.split('"type":"listening"');
        return (
          processes.length > starts[host]! &&
          /"samples":[1-9]/.test(processes.at(-1)!.split('"type":"started"')[1] ?? '')
        );
      }),
    );

  beforeEach(async () => {
    await rm(workplace.path('enough'), { force: true });
    const endless = noisyLoop({ afterStep: 'await delay(100);', condition: "!fs.existsSync('enough')" });
    await workplace.write('loop.mjs', endless);
  });

  test('restarts a trainer that a shutdown or a signal has stopped, and keeps its checkpoints', async () => {
    cluster.slowUplinks();
    const launcher = cluster.launch(...ENDLESS, ...PACED, '--max-restarts=1', `--murmur=node ${builtModule}`);
    await trainFor(1, 1);
    await cluster.reboot('second', 'SIGTERM');
    await trainFor(1, 2);
    for (const host of cluster.names) cluster.kill(host, /^node \S+ peer/, 'SIGTERM');
    await trainFor(2, 3);
    for (const host of cluster.names) cluster.kill(host, /^node \S+ peer/, 'SIGTERM');
    const { status, stdout, stderr } = await launcher.ended;
    expect([status, stderr]).toEqual([1, expect.stringContaining('to resume, run: murmur launch --resume')]);
    expect(stdout).toContain('was stopped by a signal; restart 1 of 1');
    expect(await states()).toEqual(['stopped', 'stopped']);
    for (const host of cluster.names) expect((await cluster.leftOn(host)).join()).toMatch(/state\/\d\/checkpoint/);

    const clean = async (...names: string[]) =>
      (await workplace.run('clean', ...connection(), '--json', ...names)).stdout;
    const [run] = await readdir(workplace.path('runs'));
    const stored = cluster.names.map((host) => ({
      host: loginOf(host),
      kind: 'run',
      name: run,
      state: 'has checkpoints',
    }));
    expect(JSON.parse(await clean())).toMatchObject(stored);
    await mkdir(workplace.path('first/.cache/murmuration/packages/0.1.0+abc'), { recursive: true });
    await clean(run!, '0.1.0+abc');
    expect(JSON.parse(await clean())).toEqual([]);
  });

  test('resumes a launch that release 6635c9e has stopped', async () => {
    const sample = new URL('../released/launch-1-stopped/', import.meta.url);
    for (const host of cluster.names)
      await cp(new URL(host, sample), workplace.path(`${host}/${RUNS}`), { recursive: true });
    await cp(new URL('run', sample), workplace.path('stopped'), { recursive: true });
    const record = (await readFile(workplace.path('stopped/launch.json'), 'utf8'))
      .replaceAll('/home/user', workplace.folder)
      .replace('"ssh": "ssh"', `"ssh": ${JSON.stringify(sshCommand(workplace, cluster.hosts))}`);
    await workplace.write('stopped/launch.json', record);
    const launched = await cluster.launch('--resume=stopped', '--detach', 'stopped/manifest.json').ended;
    expect(launched.status, launched.stderr).toBe(0);
    const folder = launched.stdout.trim().split('\n').at(-1)!;
    const { peers, fingerprintsEqual } = JSON.parse((await workplace.run('stop', folder, '--json')).stdout);
    const events = wholeLines(await readFile(workplace.path(`${folder}/events.jsonl`), 'utf8')).map((line) =>
      JSON.parse(line),
    );
    const restored = events.filter(({ type }) => type === 'restored').map(({ samples }) => samples);
    expect([restored.toSorted(), fingerprintsEqual]).toEqual([[36_864, 45_056], true]);
    expect(peers[0].samples + peers[1].samples).toBeGreaterThan(36_864 + 45_056);
  });

  test('restarts hosts on attach after a power cut, reports lost progress, and keeps results over a reboot', async () => {
    await cluster.launch('--detach', '--', 'node', 'loop.mjs').ended;
    await trainFor(1, 1);
    const [run] = await readdir(workplace.path('runs'));
    const refused = await workplace.run('clean', ...connection(), run!);
    expect([refused.status, refused.stderr]).toEqual([2, expect.stringContaining('may be in use')]);
    for (const host of cluster.names) await cluster.reboot(host, 'SIGKILL');
    expect(await states()).toEqual(['interrupted', 'interrupted']);
    // The first checkpoint may or may not have been written.
    for (const host of cluster.names) {
      for (const file of (await cluster.leftOn(host)).filter((name) => name.endsWith('/checkpoint')))
        await rm(workplace.path(`${host}/${RUNS}/${file}`));
    }

    const attached = workplace.start('attach');
    await until(() =>
      /has lost progress because it had no checkpoint: the swarm had trained on \d+ steps/.test(attached.stderr),
    );
    await trainFor(2, 2);
    attached.kill('SIGINT');
    await attached.ended;
    await workplace.write('enough', '');
    await cluster.idle();
    for (const host of cluster.names) await cluster.reboot(host, 'SIGKILL');
    expect(await workplace.run('attach')).toMatchObject({
      status: 0,
      stderr: expect.stringContaining('has lost progress'),
    });
    expect(await cluster.leftOn('first')).toEqual([]);
  });

  test('keeps a host restartable while its port is taken, and reports the files of a deleted folder', async () => {
    await write({ 'deleted/loop.mjs': await readFile(workplace.path('loop.mjs'), 'utf8') });
    const command = (name: string) => new BuiltMurmur([name], workplace.path('deleted'));
    await launchIn('deleted', '--detach', '--copy', '--port=5001', '--max-restarts=1', '--', 'node', 'loop.mjs');
    await trainFor(1, 1);
    await cluster.reboot('second', 'SIGKILL');
    const server = 'require("net").createServer().listen(5001, console.log)';
    await once(cluster.hosts.spawn('second', [process.execPath, '--eval', server]).stdout!, 'data');
    const attached = command('attach');
    await until(() => /cannot start: .*5001.*is not restarted/s.test(attached.stderr));
    attached.kill('SIGINT');
    await attached.ended;
    expect((await cluster.leftOn('second')).join()).toContain('swarm.key');

    await cluster.reboot('second', 'SIGKILL');
    // The peer may write a checkpoint while its folder is being emptied.
    await rm(workplace.path(`first/${RUNS}`), { recursive: true, maxRetries: 10 });
    await cluster.idle();
    expect(await command('stop').ended).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('is gone from root@10.0.0.2:2222, and with it any file'),
    });
  });

  test('reports a full disk while it trains, and finishes once there is space', async () => {
    const disk = workplace.path(`second/${RUNS}`);
    await mkdir(disk, { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=8m', 'none', disk]);
    try {
      const launcher = cluster.launch('--', 'node', 'loop.mjs');
      await trainFor(1, 1);
      await expect(workplace.write(`second/${RUNS}/filler`, new Uint8Array(2 ** 23))).rejects.toThrow('ENOSPC');
      await until(() => /the disk of \S+ on root@10.0.0.3:2222 is full/.test(launcher.stderr));
      expect((await workplace.run('status')).stderr).toContain('is full');
      await rm(`${disk}/filler`);
      await workplace.write('enough', '');
      const { status, stderr } = await launcher.ended;
      expect(status, stderr).toBe(0);
    } finally {
      execFileSync('umount', ['--lazy', disk]);
    }
  });

  test('fetches what a script saves in an ignored folder or above its own, and keeps what it cannot fetch', async () => {
    const saving = `fs.mkdirSync('../results', { recursive: true });
      for (const file of ['checkpoints/model', '../results/model']) fs.writeFileSync(file, file);
      fs.symlinkSync(fs.realpathSync('checkpoints/model'), 'checkpoints/best');
      fs.symlinkSync('/etc', 'outside');
      if (swarm.shard === 1) fs.writeFileSync('../line\\nbreak', 'kept');`;
    await write({
      'saving/loop.mjs': noisyLoop({ condition: 'swarm.steps < 9' }) + saving,
      'saving/.gitignore': 'checkpoints/',
      'saving/checkpoints/old': '',
    });
    const { status, stderr } = await launchIn('saving', '--copy', '--', 'node', 'loop.mjs');
    const run = workplace.path(`saving/runs/${await readdir(workplace.path('saving/runs'))}`);
    expect(await readFile(`${run}/hosts/0/checkpoints/model`, 'utf8')).toBe('checkpoints/model');
    expect(await readlink(`${run}/hosts/0/checkpoints/best`)).toBe('model');
    expect(await readFile(`${run}/hosts/0/outside.symlink`, 'utf8')).toBe('/etc\n');
    expect(await readFile(`${run}/hosts/0-parent/results/model`, 'utf8')).toBe('../results/model');
    expect([status, stderr]).toEqual([1, expect.stringContaining('remains on root@10.0.0.3:2222')]);
    expect((await cluster.leftOn('second')).join()).toContain('line\nbreak');
  });

  test('names the data that a host lacks, and the rule that omits it', async () => {
    const rows = Array.from({ length: 50 }, (_, row) => `${(row % 7) / 2},${row % 2}`);
    const scenario = { name: 'rows', peers: 2, data: { kind: 'table', path: 'data/t.csv' }, limits: { epochs: 1 } };
    await write({
      'rows/data/t.csv': ['x,y', ...rows].join('\n'),
      'rows/.gitignore': 'data/',
      'rows/rows.mjs': `export default ${JSON.stringify(scenario)}`,
    });
    // The hosts share this machine's disk, so each login hides the folder.
    const hiding = `exec unshare --mount sh -c 'mount -t tmpfs none ${workplace.path('rows/data')}; sh -c "$SSH_ORIGINAL_COMMAND"'`;
    for (const host of cluster.names) await workplace.write(`${host}/.profile`, hiding);
    for (const [flags, hint] of [[[], 'add --copy'] as const, [['--copy'], '.gitignore lists data/'] as const]) {
      const { status, stderr } = await launchIn('rows', 'rows.mjs', ...flags);
      expect([status, stderr]).toEqual([
        2,
        expect.stringMatching(new RegExp(`:2222 has no \\S+data/t.csv;.* ${hint}`)),
      ]);
    }
  });

  test("runs the copy of a project under uv, and leaves the host's environment as it was", async () => {
    const project =
      '[project]\nname = "mylab"\nversion = "1"\n[build-system]\nrequires = ["hatchling"]\nbuild-backend = "hatchling.build"';
    for (const home of ['laptop', ...cluster.names]) {
      await write({
        [`${home}/project/pyproject.toml`]: project,
        [`${home}/project/src/mylab/__init__.py`]: `VERSION = "${home}"`,
        [`${home}/project/train.py`]: 'import mylab; print("version", mylab.VERSION)',
      });
    }
    const pythonOf = (host: string) => workplace.path(`${host}/project/.venv/bin/python`);
    for (const host of cluster.names) {
      execFileSync(PYTHON, ['-m', 'venv', '--without-pip', workplace.path(`${host}/project/.venv`)]);
      const install = 'import site, sys; open(site.getsitepackages()[0] + "/mylab.pth", "w").write(sys.argv[1])';
      execFileSync(pythonOf(host), ['-c', install, workplace.path(`${host}/project/src`)]);
    }
    const uv = workplace.path('bin/uv');
    await symlink(execFileSync(PYTHON, ['-c', 'import uv; print(uv.find_uv_bin())'], { encoding: 'utf8' }).trim(), uv);
    onTestFinished(() => rm(uv));
    const environment = () => readdir(workplace.path('first/project/.venv/lib'), { recursive: true });
    const before = await environment();
    const { stdout, stderr } = await launchIn(
      'laptop/project',
      '--workdir=project',
      '--copy',
      '--',
      'uv',
      'run',
      'python',
      'train.py',
    );
    expect(new Set(stdout.match(/version \w+/g)), stderr).toEqual(new Set(['version laptop']));
    expect(await environment()).toEqual(before);
    expect(`${execFileSync(pythonOf('first'), ['-c', 'import mylab; print(mylab.VERSION)'])}`).toBe('first\n');
  });
});
