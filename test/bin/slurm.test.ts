/** @module-tag root */
import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { chmod, mkdir } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { builtModule } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { testManifest } from '../support/manifest.ts';

const workplace = new Workplace();
const cluster = fileURLToPath(new URL('one-node-slurm.sh', import.meta.url));
const script = fileURLToPath(new URL('../../deploy/slurm.sh', import.meta.url));
const hasSlurm = ['slurmctld', 'slurmd', 'munged'].every((name) => spawnSync(name, ['-V']).error === undefined);
const hasNamespaces = spawnSync('unshare', ['--pid', '--fork', '--mount-proc', '--net', '--uts', 'true']).status === 0;
/** Slurm checks time limits only twice a minute. */
const TIMEOUT_MS = 600_000;

/**
 * Two jobs run side by side on separate ports: one hits its time limit, and the other is canceled during training.
 * Meanwhile a third job reaches its target.
 */
const jobs = `
  sbatch --time 10 --ntasks 2 --output limited.out "$1" manifest.json limited
  PORT=4101 sbatch --ntasks 2 --output cancelled.out "$1" manifest.json cancelled
  for log in cancelled/0 cancelled/1 limited/0 limited/1; do
    until grep -qs '"progress"' $log.jsonl; do sleep 1; done
  done
  scancel 2
  scontrol update JobId=1 EndTime=now+2
  PORT=4201 sbatch --ntasks 4 --output reached.out "$1" four.json reached swarm.key
  while squeue --noheader | grep -q .; do sleep 1; done
  scontrol show jobs
`;

test('a job stops at its target, at its time limit or when canceled, and writes model files and a report', {
  timeout: TIMEOUT_MS,
}, async ({ skip }) => {
  skip(!hasSlurm, 'slurmctld, slurmd and munge are not installed');
  skip(!hasNamespaces, 'unshare(1) gives no namespaces here, or this is not root');
  const manifest = testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 3000 } });
  await workplace.write('manifest.json', JSON.stringify(manifest));
  await workplace.run('plan', 'small.mjs', '--peers', '4', '--out', 'four.json', '--key', 'swarm.key');
  await mkdir(workplace.path('bin'));
  await workplace.write('bin/murmur', `#!/bin/sh\nexec "${process.execPath}" "${builtModule}" "$@"\n`);
  await chmod(workplace.path('bin/murmur'), 0o755);
  await mkdir(workplace.path('slurm'));
  const { stdout } = await promisify(execFile)(cluster, [workplace.path('slurm'), 'sh', '-c', jobs, 'sh', script], {
    cwd: workplace.folder,
    env: { ...process.env, PATH: `${workplace.path('bin')}:${process.env['PATH']}` },
    timeout: TIMEOUT_MS,
    killSignal: 'SIGKILL',
  });
  expect([...stdout.matchAll(/JobState=(\w+)/g)].map(([, state]) => state)).toEqual([
    'TIMEOUT',
    'CANCELLED',
    'COMPLETED',
  ]);
  for (const [results, peers] of [
    ['reached', 4],
    ['limited', 2],
    ['cancelled', 2],
  ] as const) {
    const said = readFileSync(workplace.path(`${results}.out`), 'utf8');
    const files = readdirSync(workplace.path(results));
    expect(files, said).toEqual(expect.arrayContaining(['0.mur', '1.mur', '0.jsonl', '1.jsonl']));
    const report = files.find((name) => /^(test|small)-/.test(name));
    expect(report, said).toBeDefined();
    expect(readdirSync(workplace.path(`${results}/${report}`))).toContain('report.html');
    const summary = JSON.parse(readFileSync(workplace.path(`${results}/${report}/summary.json`), 'utf8'));
    expect(summary).toMatchObject({ converged: results === 'reached', finalAccuracy: { min: expect.any(Number) } });
    expect(summary.peers).toHaveLength(peers);
  }
});
