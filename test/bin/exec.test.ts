import { existsSync, readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { until } from '../end-to-end/built-murmur.ts';
import { Workplace } from '../end-to-end/workplace.ts';
import { jsonLines, losses, type OwnLoopPeer, ownLoopEvents } from '../runner/results/logs/own-loop-logs.ts';

const workplace = new Workplace();

function exec(script: string, ...flags: readonly string[]) {
  const prelude = 'const shard = Number(process.env.MURMUR_SHARD);';
  return workplace.start('exec', '--peers', '2', ...flags, '--', process.execPath, '-e', prelude + script);
}

/** A script that writes the events of a peer without training. */
function replay(...peers: readonly OwnLoopPeer[]): string {
  return `fs.appendFileSync(process.env.MURMUR_EVENTS, ${JSON.stringify(ownLoopEvents(peers).map(jsonLines))}[shard]);`;
}

/** A dead process stays in the process table if nothing reaps orphans, as in some containers. */
function isRunning(pid: number): boolean {
  try {
    process.kill(pid, 0);
    return !existsSync('/proc/self') || !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  } catch {
    return false;
  }
}

const peer = { logged: losses(2, 1) };

test('a missed target exits with 3, and --json keeps standard output for the summary', async () => {
  const script = `${replay(peer, peer)} console.log('hello')`;
  const { status, stdout, stderr } = await exec(script, '--target', 'loss=0.5', '--json').ended;
  expect(status).toBe(3);
  expect(JSON.parse(stdout)).toMatchObject({ converged: false, fingerprintsEqual: true });
  expect(stderr.split('\n').sort()).toEqual(['', '[0] hello', '[1] hello']);
});

test('fails if the copies end with different weights', async () => {
  const { status, stderr } = await exec(replay(peer, { ...peer, fingerprint: 'cd' })).ended;
  expect([status, stderr]).toEqual([1, 'murmur: the copies ended with different weights\n']);
});

test('the others go on if a copy fails during training', async () => {
  const rest = "if (shard === 1) process.exit(7); setTimeout(() => console.log('went on'), 600);";
  const { status, stdout, stderr } = await exec(replay(peer, { ...peer, fingerprint: null }) + rest).ended;
  expect(status).toBe(1);
  expect(stdout).toContain('[0] went on');
  const outputFile = /\[1\] exited with status 7; see (\S+)/.exec(stderr)![1]!;
  expect(readFileSync(workplace.path(outputFile.replace('output-1', 'output-0')), 'utf8')).toBe('went on\n');
});

test('stops the others if a copy fails before training', async () => {
  const { status, stderr } = await exec('if (shard === 1) process.exit(7); setInterval(() => {}, 1000);').ended;
  expect(status).toBe(1);
  expect(stderr).toContain('[1]: exited with status 7 before training started');
});

test('explains a missing command and a script that never joins', async () => {
  const missing = await workplace.run('exec', '--peers', '2', '--', workplace.path('absent'));
  expect(missing).toMatchObject({ status: 2, stderr: expect.stringContaining('command not found') });
  expect(await exec('').ended).toMatchObject({ status: 2, stderr: expect.stringContaining('without joining') });
});

test('Ctrl-C leaves no process behind, even one that ignores it', async () => {
  const child = "process.on('SIGINT', () => {}); console.log(process.pid, process.ppid); setInterval(() => {}, 1000);";
  const running = exec(`child_process.spawn(process.execPath, ['-e', "${child}"], { stdio: 'inherit' });`);
  const pids = () => (running.stdout.match(/(?<= )\d+/g) ?? []).map(Number);
  await until(() => pids().length === 4);
  running.interruptGroup();
  expect(await running.ended).toMatchObject({ status: 1, stderr: expect.stringContaining('interrupted') });
  expect(pids().filter(isRunning)).toEqual([]);
});
