/** @module-tag root */
import { readdir, readFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { cutOff, describeOnHosts, rejoin } from '../support/hosts.ts';
import { builtModule, until, wholeLines } from './built-murmur.ts';
import { Cluster, eventsIn, loginOf, PACED } from './cluster.ts';
import { Workplace } from './workplace.ts';

const workplace = new Workplace();
const MODELS = ['0.mur', '1.mur'];
const lasting = (samples: number) =>
  [
    'peers=2',
    'target.value=1',
    `limits.samples=${samples}`,
    'limits.seconds=600',
    'evaluation.everySamples=50000',
  ].flatMap((each) => ['--set', each]);
const latestRun = async () => `runs/${(await readdir(workplace.path('runs'))).sort().at(-1)}`;

async function restoredIn(run: string): Promise<Map<string, number>> {
  const events = wholeLines(await readFile(workplace.path(`${run}/events.jsonl`), 'utf8')).map(
    (line): PeerEvent => JSON.parse(line),
  );
  return new Map(events.flatMap((event) => (event.type === 'restored' ? [[event.peer, event.samples] as const] : [])));
}

const samplesOf = ({ peers }: Summary) => new Map(peers.map(({ peer, samples }) => [peer, samples]));

describeOnHosts('murmur launch of a scenario', () => {
  const cluster = new Cluster(workplace, 2);
  const leftovers = async () => (await Promise.all(cluster.names.map((host) => cluster.leftOn(host)))).flat();

  test("brings its package and a scenario's own methods to hosts that have only Node, and ends with one model", async () => {
    const example = fileURLToPath(new URL('../../examples/methods/fed-adam.ts', import.meta.url));
    const { status, stdout, stderr } = await cluster.launch(example, '--peers=2', '--json').ended;
    expect(status, stderr).toBe(0);
    expect(stderr.match(/installing this version of murmur/g)).toHaveLength(2);
    const summary: Summary = JSON.parse(stdout);
    expect(summary).toMatchObject({ converged: true, vectorsEqual: true, fingerprintsEqual: true });
    expect(summary.peers.map(({ file }) => file)).toEqual(MODELS.map((name) => `replicas/${name}`));
    const run = workplace.path(await latestRun());
    expect(await readdir(run)).toEqual(
      expect.arrayContaining(['events.jsonl', 'manifest.json', 'report.html', 'summary.json']),
    );
    expect(await readdir(`${run}/replicas`)).toEqual(MODELS);
    await cluster.idle();
    expect(await leftovers()).toEqual([]);
  });

  test('outlives a killed launcher, restarts a killed peer, and can be attached after its end', async () => {
    cluster.slowUplinks();
    const launcher = cluster.launch('small.mjs', ...lasting(12_000), ...PACED);
    await until(async () => (await cluster.journals()).every((journal) => journal.includes('"started"')));
    launcher.kill('SIGKILL');
    expect((await launcher.ended).stderr).not.toContain('installing');
    cluster.kill('first', / peer --json/);
    await cluster.idle();
    expect((await leftovers()).join()).not.toContain('swarm.key');
    const journals = await cluster.journals();

    const { status, stdout, stderr } = await workplace.run('attach', '--json');
    expect(status, stderr).toBe(3);
    expect(JSON.parse(stdout)).toMatchObject({
      fingerprintsEqual: true,
      peers: [2, 1].map((starts) => ({ starts, ending: 'finished' })),
    });
    const [reported, recorded] = await eventsIn(workplace.path(await latestRun()), journals);
    expect(reported).toEqual(recorded);
    expect(await leftovers()).toEqual([]);
    expect(await workplace.run('fetch', await latestRun(), '--json')).toMatchObject({ status: 3, stdout });
  });

  test('names a host that it cannot stop, and gets its model from a second stop', async () => {
    cluster.slowUplinks();
    const detached = await cluster.launch('small.mjs', ...lasting(1e9), ...PACED, '--timeout=10', '--detach').ended;
    const run = detached.stdout.trim().split('\n').at(-1)!;
    expect([detached.status, run], detached.stderr).toEqual([0, await latestRun()]);
    expect(JSON.parse((await workplace.run('status', '--json')).stdout)).toMatchObject({
      hasEnded: false,
      peers: cluster.names.map((host) => ({ host: loginOf(host), state: 'training' })),
    });

    cutOff(cluster.hosts, 'second');
    const partly = await workplace.run('stop', run);
    expect(partly.status).toBe(1);
    expect(partly.stderr).toMatch(
      /cannot reach root@10.0.0.3:2222 .* 1 peer may still be running there, and \S+second\/\.local\/state\S+ holds/,
    );
    rejoin(cluster.hosts, 'second');
    const stopped = await workplace.run('stop', run, '--json');
    expect(stopped.status, stopped.stderr).toBe(0);
    await cluster.idle();
    expect((await leftovers()).join()).not.toContain('swarm.key');
    expect(await readdir(workplace.path(`${run}/replicas`))).toEqual(MODELS);

    const moved = await cluster.launch('small.mjs', '--peers=2', '--resume', run, '--state=elsewhere').ended;
    expect([moved.status, moved.stderr]).toEqual([2, expect.stringContaining('checkpoints in another folder')]);
  });

  test('takes a manifest, a key, a port and its own murmur, and resumes from a state folder', async () => {
    await workplace.run('plan', 'small.mjs', ...lasting(1e9), '--key', 'swarm.key');
    const flags = [
      '--key=swarm.key',
      '--port=5001',
      '--state',
      `it's $my state`,
      '--murmur',
      `node ${builtModule}`,
      '--json',
    ];
    const terminated = async (): Promise<Summary> => {
      const launcher = cluster.launch('manifest.json', ...flags);
      await until(async () => (await cluster.journals()).every((journal) => journal.includes('"started"')));
      launcher.kill('SIGTERM');
      const { status, stdout, stderr } = await launcher.ended;
      expect([status, await leftovers()], stderr).toEqual([1, []]);
      return JSON.parse(stdout);
    };
    const before = await terminated();
    expect(await readdir(workplace.path(`second/it's $my state/1`))).toContain('checkpoint');
    await terminated();
    expect(await restoredIn(await latestRun())).toEqual(samplesOf(before));
    expect(await readFile(workplace.path(`${await latestRun()}/events.jsonl`), 'utf8')).toContain('/tcp/5001');
  });

  test("reports a host's error output if its murmur does not start", async () => {
    const { status, stderr } = await cluster.launch('small.mjs', '--peers=2', '--murmur=no-such-murmur').ended;
    expect([status, stderr]).toEqual([
      1,
      expect.stringMatching(/peer on root@10.0.0.\d:2222: .*no-such-murmur: not found/),
    ]);
    expect(await leftovers()).toEqual([]);
  });
});
