/** @module-tag root */
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { afterEach, beforeEach, expect, it } from 'vitest';
import type { PeerEvent } from '../../peer/events/events.ts';
import { Hosts } from '../../runner/local/hosts.ts';
import type { Summary } from '../../trainer/results/trainer-summary.ts';
import { describeOnHosts } from '../support/hosts.ts';
import { builtModule, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

/** Seven processes start in three waves, which can take minutes on a busy machine. */
const TIMEOUT_MS = 600_000;

const workplace = new Workplace();

describeOnHosts('peers on hosts with public addresses', () => {
  let hosts: Hosts;

  beforeEach(async () => {
    hosts = await Hosts.start({
      a: ['11.0.0.1'],
      b: ['12.0.0.1'],
      c: ['2600::1', '13.0.0.1'],
      d: ['14.0.0.1'],
      e: ['15.0.0.1'],
    });
  });

  afterEach(() => hosts.close());

  /** Starts a peer on a host and collects its events. */
  function start(host: string, shard: number, join: readonly string[] = []) {
    const flags = ['--shard', String(shard), ...join.flatMap((address) => ['--join', address])];
    const peer = ['peer', '--json', '--run', 'manifest.json', '--listen', '/ip4/0.0.0.0/tcp/4001', ...flags];
    const child = hosts.spawn(host, [process.execPath, builtModule, ...peer], {
      cwd: workplace.folder,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    const lines: string[] = [];
    const events: PeerEvent[] = [];
    createInterface({ input: child.stdout! }).on('line', (line) => {
      lines.push(line);
      events.push(JSON.parse(line));
    });
    const ended = new Promise<number | null>((resolve) => child.on('close', resolve));
    const knows = () => events.filter((event) => event.type === 'member' && event.state === 'joined').length;
    return { child, lines, ended, knows };
  }

  it(
    'connect even if the first peer is killed while they wait, and finish with equal weights',
    async () => {
      await workplace.run('plan', 'small.mjs', '--peers', '4', '--out', 'manifest.json');
      const first = start('a', 0);
      const b = start('b', 1, ['/ip4/11.0.0.1/tcp/4001']);
      const c = start('c', 2, ['/ip4/11.0.0.1/tcp/4001']);
      await until(() => [first, b, c].every(({ knows }) => knows() === 2));
      first.child.kill('SIGKILL');
      await first.ended;
      // d joins b and e joins c, so they form one swarm only if b and c are connected to each other.
      const peers = [b, c, start('d', 3, ['/ip4/12.0.0.1/tcp/4001']), start('e', 0, ['/ip4/13.0.0.1/tcp/4001'])];
      expect(await Promise.all(peers.map(({ ended }) => ended))).toEqual([0, 0, 0, 0]);

      const logs = peers.map((_peer, index) => `${index}.jsonl`);
      for (const [index, { lines }] of peers.entries()) await workplace.write(logs[index]!, `${lines.join('\n')}\n`);
      const reported = await workplace.run('report', ...logs, '--run', 'manifest.json', '--json');
      const summary = JSON.parse(reported.stdout) as Summary;
      expect(summary).toMatchObject({ vectorsEqual: true, fingerprintsEqual: true });
      expect(summary.peers).toHaveLength(4);
    },
    TIMEOUT_MS,
  );
});

describeOnHosts('the peers of a job whose first host is named by an IPv6 address', () => {
  it.for([
    ['of its link', 'fd00::1', ['a', 'b']],
    ['of its loopback interface', 'fd01::1', ['c', 'c']],
  ] as const)('%s meet without any flag', async ([, first, places], { onTestFinished }) => {
    const hosts = await Hosts.start({ a: ['fd00::1'], b: ['fd00::2'], c: ['10.0.0.3'] });
    onTestFinished(() => hosts.close());
    hosts.run('c', 'ip', 'address', 'add', 'fd01::1/128', 'dev', 'lo');
    await workplace.run('plan', 'small.mjs', '--peers=2', '--out=two.json', '--key=swarm.key');
    const statuses = places.map(async (host, rank) => {
      const peer = [process.execPath, builtModule, 'peer', '--run=two.json', '--key=swarm.key'];
      const env = { ...process.env, RANK: `${rank}`, LOCAL_RANK: `${rank}`, WORLD_SIZE: '2', MASTER_ADDR: first };
      const [status] = await once(hosts.spawn(host, peer, { cwd: workplace.folder, env, stdio: 'ignore' }), 'close');
      return status;
    });
    expect(await Promise.all(statuses)).toEqual([0, 0]);
  });
});
