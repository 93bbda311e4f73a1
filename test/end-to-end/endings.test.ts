/** @module-tag slow */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import { murmurInProcess } from '../bin/in-process.ts';
import { testManifest } from '../support/manifest.ts';
import { type BuiltMurmur, builtModule, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const endless = { target: { value: 1 }, limits: { samples: 1e9, seconds: 300 } };

beforeAll(async () => {
  await workplace.write('endless.json', JSON.stringify(testManifest({ peers: 1, ...endless })));
});

const peer = (replicas: string) => [
  ...['peer', '--json', '--run', 'endless.json', '--shard', '0', '--listen', '/ip4/127.0.0.1/tcp/0'],
  ...['--models', replicas],
];

/** Starts a peer, calls `end` once the peer is training, and returns how it exited. */
async function endOf(replicas: string, end: (peer: BuiltMurmur) => void) {
  const started = workplace.start(...peer(replicas));
  await started.told('progress');
  end(started);
  const { status, stderr } = await started.ended;
  return { status, stderr, reason: started.event('finishing')?.reason, finished: started.event('finished') };
}

/** Runs a bash line in which `murmur` is the built command. Its processes exit once their output pipe closes. */
async function shell(line: string): Promise<void> {
  const command = `murmur() { "${process.execPath}" "${builtModule}" "$@"; }\n${line}`;
  await once(spawn('bash', ['-c', command], { cwd: workplace.folder, stdio: 'ignore' }), 'exit');
}

async function holdsReplica(folder: string): Promise<boolean> {
  const { status } = await murmurInProcess(['inspect', join(folder, '0.mur')], workplace.folder);
  return status === 0;
}

describe('a training peer stops gracefully and saves its model', () => {
  test('when a supervisor sends SIGTERM twice within milliseconds', async () => {
    const end = await endOf('repeated', (each) => {
      each.kill('SIGTERM');
      setTimeout(() => each.kill('SIGTERM'), 11);
    });
    expect(end).toMatchObject({ status: 3, stderr: '', reason: 'asked', finished: { type: 'finished' } });
    expect(await holdsReplica('repeated')).toBe(true);
  });

  test('on SIGUSR1', async () => {
    const end = await endOf('warned', (each) => each.kill('SIGUSR1'));
    expect(end).toMatchObject({ status: 3, stderr: '', reason: 'asked', finished: { type: 'finished' } });
    expect(await holdsReplica('warned')).toBe(true);
  });

  test('when its output pipe closes', async () => {
    await shell(`{ murmur ${peer('unread').join(' ')} 2> unread.err; echo $? > unread.status; } | head -n 4`);
    await until(() => existsSync(workplace.path('unread.status')));
    expect(readFileSync(workplace.path('unread.err'), 'utf8')).toBe(
      'murmur: cannot write to standard output (EPIPE); stopping gracefully\n',
    );
    expect(readFileSync(workplace.path('unread.status'), 'utf8')).toBe('3\n');
    expect(await holdsReplica('unread')).toBe(true);
  });

  // The `script` command from util-linux runs a command in a new terminal.
  const hasTerminals = spawnSync('script', ['--version']).stdout?.includes('util-linux') ?? false;
  test.skipIf(!hasTerminals)('when its terminal is closed', { tags: 'root' }, async () => {
    const command = `"${process.execPath}" "${builtModule}" ${peer('closed').join(' ')}; echo $? > closed.status`;
    // The shell also receives SIGHUP, and without the trap it would exit before writing the status.
    await workplace.write('closed.sh', `trap : HUP\n${command}`);
    const terminal = spawn('script', ['--quiet', '--flush', '--command', 'sh closed.sh', 'closed.jsonl'], {
      cwd: workplace.folder,
      stdio: 'ignore',
    });
    const log = workplace.path('closed.jsonl');
    await until(() => existsSync(log) && readFileSync(log, 'utf8').includes('"progress"'));
    terminal.kill('SIGKILL');
    await until(() => existsSync(workplace.path('closed.status')));
    expect(readFileSync(workplace.path('closed.status'), 'utf8')).toBe('3\n');
    expect(await holdsReplica('closed')).toBe(true);
  });
});

test('a run whose output pipe closes still writes its summary and report', async () => {
  const set = ['peers=1', 'target.value=1', 'limits.samples=100000000', 'limits.seconds=300'].map(
    (to) => `--set ${to}`,
  );
  await shell(`{ murmur run small.mjs --out left ${set.join(' ')} 2> run.err; echo $? > run.status; } | head -n 4`);
  await until(() => existsSync(workplace.path('run.status')));
  expect(readFileSync(workplace.path('run.status'), 'utf8')).toBe('1\n');
  expect(readFileSync(workplace.path('run.err'), 'utf8')).toMatch(
    /\(EPIPE\); stopping gracefully\nmurmur: interrupted; .*\n$/,
  );
  const [folder] = readdirSync(workplace.path('left'));
  expect(readdirSync(workplace.path(`left/${folder}`))).toEqual(
    expect.arrayContaining(['report.html', 'summary.json']),
  );
});
