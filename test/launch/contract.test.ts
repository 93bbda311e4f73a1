/** @module-tag root */
/** What `murmur launch` does alike over ssh, on Slurm and on Kubernetes. */
import { existsSync, readFileSync } from 'node:fs';
import { mkdir } from 'node:fs/promises';
import { beforeEach, expect, test } from 'vitest';
import { type Ended, until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { type Engine, KubernetesEngine, resumeArguments, SlurmEngine, sshEngine } from './engines.ts';
import { FIT } from './programs.ts';

const SCRIPT = `my "$code"/it's fit.mjs`;
const ARGUMENTS = ['two words', `it's "quoted"`, '$HOME $(id) $$ `id` \\ *', ''];
const NOTE = `it's "$5" $(HOME)`;

const engines: Record<string, (workplace: Workplace) => Engine> = {
  ssh: sshEngine,
  Slurm: (workplace) => new SlurmEngine(workplace),
  Kubernetes: (workplace) => new KubernetesEngine(workplace),
};

for (const [name, create] of Object.entries(engines)) {
  describeOnHosts(`murmur launch on ${name}`, () => {
    const workplace = new Workplace();
    const engine = create(workplace);
    const launchFit = (flags: string[], ...args: string[]) =>
      engine.launch('--peers=2', '--json', ...flags, '--', 'node', SCRIPT, ...args);
    const folderOf = ({ stderr }: Ended) => workplace.path(/runs\/[\w-]+/.exec(stderr.replaceAll('runs/jobs', ''))![0]);
    const modelIn = (folder: string) => JSON.parse(readFileSync(`${folder}/hosts/0/it's a $model`, 'utf8'));

    beforeEach(async () => {
      await mkdir(workplace.path('my "$code"'), { recursive: true });
      await workplace.write(SCRIPT, FIT);
      // The ssh hosts have their homes in this folder.
      await workplace.write('.gitignore', 'first\nsecond\n');
    });

    test('keeps runs apart that run at once, and passes names and arguments unchanged', async () => {
      const atOnce = [1, 2].map((goal) => launchFit([`--env=NOTE=${NOTE}`], `${goal}`, '80', ...ARGUMENTS).ended);
      for (const [index, ended] of (await Promise.all(atOnce)).entries()) {
        expect(ended.status, ended.stderr).toBe(0);
        expect(ended.stderr).toMatch(/^\[1\] step 20$/m);
        expect(JSON.parse(ended.stdout)).toMatchObject({
          fingerprintsEqual: true,
          peers: [{ starts: 1 }, { starts: 1 }],
        });
        expect(modelIn(folderOf(ended))).toEqual({ w: expect.closeTo(index + 1, 1), rest: ARGUMENTS, note: NOTE });
        expect(readFileSync(`${folderOf(ended)}/launch.json`, 'utf8')).not.toContain('$5');
      }
      expect([await engine.leftovers(), await engine.stored()]).toEqual([[], []]);
    });

    test('detaches, is watched, stops, resumes, and needs no launcher to end', async () => {
      const detached = await launchFit(['--detach'], '3', '1000000').ended;
      expect(detached.status, detached.stderr).toBe(0);
      const { folder } = JSON.parse(detached.stdout);
      await workplace.write(SCRIPT, 'throw new Error("edited after the launch");');

      const watch = engine.start('watch', '--port=0');
      await until(() => watch.stdout.includes('http'));
      await engine.evaluate(`
        import { setTimeout as delay } from 'node:timers/promises';
        const page = '${/http\S+/.exec(watch.stdout)![0].replace('/?', '/content?')}';
        while (!(await (await fetch(page)).text()).includes('training, 2 members')) await delay(500);`);
      watch.kill('SIGTERM');
      const isTraining = ({ state, samples }: { state: string; samples: number }) =>
        state === 'training' && samples > 0;
      await until(async () =>
        JSON.parse((await engine.start('status', '--json').ended).stdout).peers.every(isTraining),
      );

      const stopped = await engine.start('stop', folder, '--json').ended;
      expect(stopped.status, stopped.stderr).toBe(0);
      expect(await engine.leftovers()).toEqual([]);
      expect(await engine.stored()).not.toEqual([]);
      const steps: number[] = JSON.parse(stopped.stdout).peers.map(({ samples }: { samples: number }) => samples);

      await workplace.write(SCRIPT, FIT);
      const limit = `${Math.max(...steps) + 150}`;
      const resumed = engine.start(
        ...resumeArguments(stopped)
          .filter((word) => word !== '--detach')
          .with(-1, limit),
      );
      await until(() => resumed.stderr.match(/begins at [1-9]/g)?.length === 2);
      resumed.kill('SIGKILL');
      const killed = await resumed.ended;
      const attached = await engine.start('attach', '--json').ended;
      expect(attached.status, attached.stderr).toBe(0);
      const peer = { starts: 2, ending: 'finished' };
      expect(JSON.parse(attached.stdout)).toMatchObject({ fingerprintsEqual: true, peers: [peer, peer] });
      expect(modelIn(folderOf(killed)).w).toBeCloseTo(3, 1);
      expect([await engine.leftovers(), await engine.stored()]).toEqual([[], []]);
      expect(await engine.start('fetch', '--json').ended).toMatchObject({ status: 0, stdout: attached.stdout });
    });

    test('names the cause of a failure, and keeps only its results', async () => {
      const missing = await engine.launch('--peers=2', '--', 'no-such-python', 'train.py').ended;
      expect([missing.status, missing.stderr]).toEqual([2, expect.stringContaining('has no program "no-such-python"')]);
      const early = await engine.launch(
        '--peers=2',
        '--',
        'node',
        '--eval',
        'console.error("no data"); process.exit(5)',
      ).ended;
      expect([early.status, early.stderr]).toEqual([
        1,
        expect.stringContaining('exited with status 5 before training started: no data'),
      ]);
      expect([await engine.leftovers(), await engine.stored()]).toEqual([[], []]);

      const crashed = await launchFit(['--env=CRASH=30', '--max-restarts=0'], '1', '1000').ended;
      expect([crashed.status, crashed.stderr]).toEqual([1, expect.stringContaining('to resume, with the same CRASH')]);
      expect(readFileSync(`${folderOf(crashed)}/output-1.log`, 'utf8')).toContain('out of luck');
      expect(existsSync(`${folderOf(crashed)}/report.html`)).toBe(true);
      expect(await engine.leftovers()).toEqual([]);
      expect(await engine.stored()).not.toEqual([]);
    });
  });
}
