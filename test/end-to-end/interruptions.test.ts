/** @module-tag slow */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { testManifest } from '../support/manifest.ts';
import { type BuiltMurmur, builtModule, until, wholeLines } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();

const eventsIn = (folder: string) =>
  wholeLines(readFileSync(join(folder, 'events.jsonl'), 'utf8')).map((line) => JSON.parse(line));

/** Starts a run that lasts for minutes, and waits until all of its peers are training. */
async function runInTraining(
  out: string,
  mode: string,
  peers: number,
): Promise<{ runner: BuiltMurmur; folder: string }> {
  const endless = [`peers=${peers}`, 'target.value=1', 'limits.samples=100000000', 'limits.seconds=10000'].flatMap(
    (to) => ['--set', to],
  );
  const runner = workplace.start('run', 'small.mjs', '--json', '--out', out, '--mode', mode, ...endless);
  const folder = () => join(workplace.path(out), readdirSync(workplace.path(out))[0]!);
  const trains = () => {
    if (!existsSync(workplace.path(out)) || readdirSync(workplace.path(out)).length === 0) return false;
    const events = existsSync(join(folder(), 'events.jsonl')) ? eventsIn(folder()) : [];
    const trained = events.filter((event) => event.type === 'progress' && event.progress.round > 0);
    return new Set(trained.map((event) => event.index)).size === peers;
  };
  await until(trains);
  return { runner, folder: folder() };
}

describe('a run that is training', () => {
  test.each(['real', 'simulated'])('stops on Ctrl-C and writes partial results: %s', async (mode) => {
    const { runner, folder } = await runInTraining(`interrupted-${mode}`, mode, 2);
    runner.interruptGroup();
    const { status, stderr } = await runner.ended;
    expect(runner.groupRuns()).toBe(false);
    expect(status).toBe(1);
    expect(stderr).toContain('murmur: interrupted; partial results are in ');
    const summary = JSON.parse(readFileSync(join(folder, 'summary.json'), 'utf8'));
    expect(summary).toMatchObject({ scenario: 'small', converged: false });
    expect(summary.peers).toHaveLength(2);
    expect(existsSync(join(folder, 'report.html'))).toBe(true);
  });

  test('continues when one of its peers is killed, and reports that peer as lost', async () => {
    const { runner, folder } = await runInTraining('bereaved', 'real', 2);
    const [victim, survivor] = [0, 1].map(
      (shard) => eventsIn(folder).find(({ type, index }) => type === 'peer-started' && index === shard).pid,
    );
    process.kill(victim, 'SIGKILL');
    await until(() => {
      const types = eventsIn(folder).map(({ type }) => type);
      return types.includes('peer-exited') && types.includes('progress', types.indexOf('peer-exited'));
    });
    process.kill(survivor, 'SIGTERM');
    const { status, stdout, stderr } = await runner.ended;
    expect(status, stderr).toBe(3);
    const summary = JSON.parse(stdout);
    expect(summary.peers.map(({ ending }: { ending: string }) => ending)).toEqual(['lost', 'finished']);
    expect(summary.peers[0].exit).toEqual({ code: null, signal: 'SIGKILL' });
    expect(readdirSync(join(folder, 'replicas')).sort()).toEqual(['1.mur']);
  });

  test('leaves no process behind when its runner is killed', async () => {
    const { runner } = await runInTraining('killed', 'real', 1);
    runner.kill('SIGKILL');
    await until(() => !runner.groupRuns());
  });
});

test('a large simulation gets a larger heap, and reports being killed by the system', async () => {
  const script = `
    import { getHeapStatistics } from 'node:v8';
    console.error('heap', getHeapStatistics().heap_size_limit);
    if (process.connected) process.kill(process.pid, 'SIGKILL');
    export { default } from './small.mjs';
  `;
  await workplace.write('killed.mjs', script);
  const { status, stderr } = await workplace.run('run', 'killed.mjs', '--mode', 'simulated', '--peers', '17');
  expect(status).toBe(1);
  expect(stderr).toMatch(/\nmurmur: the simulation was killed by SIGKILL; .*--peers\n$/);
  const [usual, large] = [...stderr.matchAll(/^heap (\d+)$/gm)].map(([, bytes]) => Number(bytes));
  expect(large).toBeGreaterThan(usual!);
});

test('a peer exits if its runner disconnects before training starts', async () => {
  const manifest = testManifest({ peers: 1, target: { value: 1 }, limits: { samples: 1e9 } });
  const file = await workplace.write('endless.json', JSON.stringify(manifest));
  const args = ['peer', '--json', '--run', file, '--listen', '/ip4/127.0.0.1/tcp/0'];
  const peer = fork(builtModule, args, { stdio: ['ignore', 'ignore', 'ignore', 'ipc'] });
  onTestFinished(() => void peer.kill('SIGKILL'));
  peer.disconnect();
  const [status] = await once(peer, 'exit');
  expect(status).toBe(3);
});

test('when one of three peers is killed, the others reach their limit with equal replicas', async () => {
  const manifest = testManifest({ peers: 3, target: { value: 1 }, limits: { samples: 60_000 } });
  const file = await workplace.write('manifest.json', JSON.stringify(manifest));
  const peer = (shard: number, ...join: string[]) =>
    workplace.start(
      'peer',
      '--json',
      '--run',
      file,
      '--shard',
      `${shard}`,
      '--listen',
      '/ip4/127.0.0.1/tcp/0',
      ...join,
    );
  const first = peer(0);
  const { addresses } = await first.told('listening');
  const join = ['--join', addresses[0]!];
  const second = peer(1, ...join);
  const third = peer(2, ...join);
  const victim = (await third.told('started')).peer;
  const applies = (peer: BuiltMurmur) =>
    peer.events().some((event) => event.type === 'progress' && (event.progress.applied?.[victim] ?? 0) > 0);
  await until(() => applies(first) && applies(second));
  third.kill('SIGKILL');
  expect(await third.ended).toMatchObject({ signal: 'SIGKILL' });
  expect([first, second].map((each) => each.event('finishing'))).toEqual([undefined, undefined]);

  const ends = await Promise.all([first.ended, second.ended]);
  expect(ends.map(({ status, stderr }) => ({ status, stderr }))).toEqual(Array(2).fill({ status: 3, stderr: '' }));
  expect([first, second].map((each) => each.event('finishing')?.reason)).toEqual(['samples', 'samples']);
  const [one, other] = [first, second].map((each) => each.event('finished')!.report);
  expect(one!.vector).toEqual(other!.vector);
  expect(Object.keys(one!.vector)).toHaveLength(3);
  expect(one!.fingerprint).toBe(other!.fingerprint);
  expect([one!.fingerprintHolds, other!.fingerprintHolds]).toEqual([true, true]);
});

test('a prestarted process exits if it has no parent to send it arguments', async () => {
  const ended = await workplace.run('--arguments-to-come');
  expect(ended).toMatchObject({ status: 0, stdout: '', stderr: '' });
});
