/** @module-tag root */
import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { chmod, mkdir, mkdtemp } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { beforeAll, beforeEach, expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { builtModule, wholeLines } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { testManifest } from '../support/manifest.ts';

const workplace = new Workplace();
const pathOf = (name: string) => fileURLToPath(new URL(name, import.meta.url));
const hasSlurm = ['slurmctld', 'slurmd', 'munged'].every((name) => spawnSync(name, ['-V']).error === undefined);
const hasNamespaces = spawnSync('unshare', ['--pid', '--fork', '--mount-proc', '--net', '--uts', 'true']).status === 0;
/** Slurm checks time limits only twice a minute. */
const TIMEOUT_MS = 600_000;

/** Fits one weight to its first argument, in as many steps as the second one says. */
const fit = `
  import { writeFileSync } from 'node:fs';
  import { setTimeout as delay } from 'node:timers/promises';
  import { joinSwarm } from '${new URL('../../dist/api/swarm.js', import.meta.url).href}';

  const [goal, maxSteps] = process.argv.slice(2).map(Number);
  const w = new Float32Array(1);
  const swarm = await joinSwarm({ tensors: { w }, maxSteps });
  while (!swarm.done) {
    w[0] += 0.1 * (goal - w[0]);
    await swarm.step();
    await delay(30);
  }
  await swarm.finish();
  if (swarm.shard === 0) writeFileSync(process.env.RESULTS + '/model', String(w[0]));`;

beforeAll(async () => {
  await mkdir(workplace.path('bin'));
  await workplace.write('bin/murmur', `#!/bin/sh\nexec "${process.execPath}" "${builtModule}" "$@"\n`);
  await chmod(workplace.path('bin/murmur'), 0o755);
  await workplace.write('fit.mjs', fit);
});
beforeEach(({ skip }) => {
  skip(!hasSlurm, 'slurmctld, slurmd and munge are not installed');
  skip(!hasNamespaces, 'unshare(1) gives no namespaces here, or this is not root');
});

/** Runs shell commands on a new cluster, waits for their jobs, and returns the jobs' states. `$deploy` has the templates. */
async function onCluster(commands: string): Promise<string[]> {
  const script = `deploy=$1
    drain() { while squeue --noheader | grep -q .; do sleep 1; done; }
    ${commands}
    drain; scontrol show jobs`;
  const args = [await mkdtemp(workplace.path('slurm-')), 'sh', '-c', script, 'sh', pathOf('../../deploy')];
  const { stdout } = await promisify(execFile)(pathOf('slurm-cluster.sh'), args, {
    cwd: workplace.folder,
    env: { ...process.env, PATH: `${workplace.path('bin')}:${process.env['PATH']}` },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  return [...stdout.matchAll(/JobState=(\w+)/g)].map(([, state]) => state!);
}

const textOf = (name: string) => readFileSync(workplace.path(name), 'utf8');
const eventsOf = (name: string): PeerEvent[] => wholeLines(textOf(name)).map((line) => JSON.parse(line));

function latestSummaryIn(results: string) {
  const reports = readdirSync(workplace.path(results)).filter((name) => /-\d{4}-\d\d-\d\dT/.test(name));
  expect(readdirSync(workplace.path(`${results}/${reports.sort().at(-1)}`))).toContain('report.html');
  return JSON.parse(textOf(`${results}/${reports.at(-1)}/summary.json`));
}

test('jobs that share their nodes and their key never meet, and a missing srun is named', {
  timeout: TIMEOUT_MS,
}, async () => {
  await workplace.run('plan', 'small.mjs', '--peers', '2', '--out', 'two.json', '--key', 'swarm.key');
  const states = await onCluster(`
    export MURMUR_KEY=$(cat swarm.key)
    shared="--nodelist n1,n2 --ntasks-per-node 1"
    sbatch $shared --array 1-4 --wrap "k=\\$SLURM_ARRAY_TASK_ID; exec sh $deploy/slurm-script.sh fit-\\$k node fit.mjs \\$k 100"
    for results in one other; do sbatch $shared "$deploy/slurm.sh" two.json $results swarm.key; done
    sbatch --ntasks 4 --output no-srun.out --wrap 'node fit.mjs 1 100'`);
  expect(states.sort()).toEqual([...Array(6).fill('COMPLETED'), 'FAILED']);
  expect(textOf('no-srun.out')).toContain('put srun before the command');
  for (const goal of [1, 2, 3, 4]) expect(Number(textOf(`fit-${goal}/model`))).toBeCloseTo(goal, 1);
  for (const results of ['fit-1', 'fit-2', 'fit-3', 'fit-4', 'one', 'other']) {
    const events = [0, 1].flatMap((shard) => eventsOf(`${results}/${shard}.jsonl`));
    expect(new Set(events.map((event) => (event.type === 'member' ? event.member : event.peer))).size).toBe(2);
    expect(latestSummaryIn(results)).toMatchObject({ fingerprintsEqual: true, peers: [{}, {}] });
  }
  expect(latestSummaryIn('one').converged).toBe(true);
});

test('both templates continue after a requeue, a time limit and scancel, also on other nodes', {
  timeout: TIMEOUT_MS,
}, async () => {
  const manifest = testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 3000 } });
  await workplace.write('manifest.json', JSON.stringify(manifest));
  const states = await onCluster(`
    submit() {
      sbatch --time 10 --nodelist $1 --ntasks-per-node 1 "$deploy/slurm.sh" manifest.json scenario
      sbatch --time 10 --nodelist $1 --ntasks-per-node 1 "$deploy/slurm-script.sh" script node fit.mjs 1 1000000
    }
    trains() {
      for log in scenario/0 scenario/1 script/0 script/1; do
        until awk "/\\"started\\"/ { n++ } n == $1 && /\\"progress\\"/ { found = 1 } END { exit !found }" $log.jsonl; do sleep 0.5; done
      done 2> /dev/null
    }
    submit n1,n2; trains 1
    scontrol requeue 1,2; trains 2
    scancel 1 2; drain
    submit n2,n3; trains 3
    for job in 3 4; do scontrol update JobId=$job EndTime=now+2; done`);
  expect(states).toEqual(['CANCELLED', 'CANCELLED', 'TIMEOUT', 'TIMEOUT']);
  for (const results of ['scenario', 'script']) {
    for (const shard of [0, 1]) {
      const events = eventsOf(`${results}/${shard}.jsonl`);
      const ended = events.flatMap((event) => (event.type === 'finished' ? event.report.samples : []));
      expect(events.flatMap((event) => (event.type === 'restored' ? event.samples : []))).toEqual(ended.slice(0, 2));
      expect(ended).toHaveLength(3);
    }
    expect(latestSummaryIn(results)).toMatchObject({ lacksEarlierLogs: false, pausesSeconds: { length: 2 } });
  }
  const models = readdirSync(workplace.path('scenario')).filter((name) => name.endsWith('.mur'));
  expect(models).toEqual(['0.mur', '1.mur']);
});

test(
  'the tasks of a job array share the runs of a comparison',
  async () => {
    const compare = 'murmur compare small.mjs --strategies partial,dgc --seeds 3 --lengths 6000 --jobs 1 --json';
    const states = await onCluster(`sbatch --array=1-3 --output=task-%a.log --wrap '${compare}'`);
    expect(states).toEqual(['COMPLETED', 'COMPLETED', 'COMPLETED']);
    const logs = [1, 2, 3].map((task) => readFileSync(workplace.path(`task-${task}.log`), 'utf8'));
    expect(logs.join('\n').match(/ s \(\d+ of \d+/g)).toHaveLength(6);
    const last = await workplace.run(...compare.split(' ').slice(1));
    expect(last.stderr.match(/reused from an earlier run/g)).toHaveLength(6);
  },
  TIMEOUT_MS,
);
