/** @module-tag root */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { mkdir, writeFile } from 'node:fs/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFailed, test } from 'vitest';
import { Hosts, whyHostsUnavailable } from '../../runner/local/hosts.ts';
import { BuiltMurmur, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const NAME = 'unannounced-name';
const HOSTS = ['desktop', 'laptop', 'server'];
const PAIR = HOSTS.slice(0, 2);

/** Moves the weights to a target, until shortly after the file `stop` exists. */
const LOOP = `
import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { joinSwarm } from '${new URL('../../dist/api/swarm.js', import.meta.url).href}';

const { target, ...options } = JSON.parse(process.argv[2]);
const w = new Float32Array(300);
const swarm = await joinSwarm({ tensors: { w }, join: 'lan', peers: 2, ...options });
console.log('training');
for (let last = 60; last > 0; last -= Number(existsSync('stop'))) {
  w.set(w.map((value) => value + 0.2 * (target - value + 0.01 * (Math.random() - 0.5))));
  await swarm.step();
  await setTimeout(20);
}
const { complete, fingerprint } = await swarm.finish();
const hasLearned = w.every((value) => Math.abs(value - target) < 0.01);
console.log(JSON.stringify({ complete, fingerprint, hasLearned, shard: swarm.shard }));
`;

const workplace = new Workplace();
const lack = whyHostsUnavailable() ?? (spawnSync('tcpdump', ['--version']).error ? 'tcpdump is not installed' : null);
let hosts: Hosts;
let runs = 0;

function shell(host: string, script: string): void {
  hosts.run(host, 'sh', '-ec', script);
}

function moveTo(host: string, address: string): void {
  shell(host, `ip address flush dev eth0; ip address add ${address}/24 dev eth0`);
}

type Peer = Awaited<ReturnType<Run['start']>>;

/** The peers of one run, which share a folder. */
class Run {
  readonly #folder = workplace.path(`run-${runs++}`);
  readonly #options: object;
  #started = 0;

  constructor(options: object) {
    this.#options = { name: NAME, key: '../swarm.key', target: 1, ...options };
  }

  /** Resolves once the peer listens. */
  async start(host: string, options = {}) {
    await mkdir(this.#folder, { recursive: true });
    const events = `${this.#folder}/${this.#started++}.jsonl`;
    const command = [process.execPath, '../loop.mjs', JSON.stringify({ ...this.#options, events, ...options })];
    const child = hosts.spawn(host, command, { cwd: this.#folder, detached: true });
    const peer = {
      stdout: '',
      stderr: '',
      ended: once(child, 'close'),
      kill: () => process.kill(-child.pid!, 'SIGKILL'),
    };
    child.stdout!.on('data', (chunk) => (peer.stdout += chunk));
    child.stderr!.on('data', (chunk) => (peer.stderr += chunk));
    onTestFailed(() => console.error(host, peer.stdout, peer.stderr));
    await until(() => child.exitCode !== null || (existsSync(events) && readFileSync(events).includes('listening')));
    return peer;
  }

  async startAll(order: readonly string[], optionsOf = (_host: string) => ({})) {
    const peers: Peer[] = [];
    for (const host of order) peers.push(await this.start(host, optionsOf(host)));
    await until(() => peers.every(({ stdout }) => stdout.includes('training')));
    return peers;
  }

  async expectOneModel(peers: readonly Peer[]): Promise<void> {
    await writeFile(`${this.#folder}/stop`, '');
    await Promise.all(peers.map(({ ended }) => ended));
    const results = peers.map(({ stdout }) => JSON.parse(stdout.trim().split('\n').at(-1)!));
    const { fingerprint } = results[0];
    expect(results.sort((a, b) => a.shard - b.shard)).toEqual(
      peers.map((_, shard) => ({ complete: true, fingerprint, hasLearned: true, shard })),
    );
  }
}

describe.skipIf(lack !== null)(`three hosts on one local network ${lack ?? ''}`, { timeout: 240_000 }, () => {
  beforeAll(async () => {
    await workplace.write('loop.mjs', LOOP);
    await workplace.write('swarm.key', 'ab'.repeat(32));
    await workplace.write('other.key', 'cd'.repeat(32));
  });
  beforeEach(async () => {
    hosts = await Hosts.start(Object.fromEntries(HOSTS.map((host) => [host, []])));
    for (const [index, host] of HOSTS.entries()) {
      moveTo(host, `192.168.1.${10 + index}`);
      shell(host, 'ip route add 224.0.0.0/4 dev eth0');
    }
  });
  afterEach(() => hosts.close());

  test('keep runs with another key or name apart, and announce neither', async () => {
    const capture = hosts.spawn('server', ['tcpdump', '-lnAi', 'eth0', 'udp']);
    let packets = '';
    capture.stdout!.on('data', (chunk) => (packets += chunk));
    const all = [new Run({}), new Run({ name: 'other', target: 2 }), new Run({ key: '../other.key', target: 3 })];
    const peers = await Promise.all(all.map((run, index) => run.startAll(HOSTS.toSpliced(index, 1))));
    await Promise.all(all.map((run, index) => run.expectOneModel(peers[index]!)));
    for (const { stderr } of peers.flat()) expect(stderr).not.toMatch(/refus|belongs to|has a different key/);
    expect(new Set(packets.match(/_m[\da-f]{14}/g)).size).toBe(3);
    expect(packets).not.toMatch(new RegExp(`${NAME}|abababab|cdcdcdcd`));
  });

  test.for([
    ['192.168.1', 'with', HOSTS.toReversed(), (host: string) => ({ state: host })],
    ['169.254.7', 'without', HOSTS, () => ({})],
  ] as const)(
    'meet on %s.0 beside a VPN, and find a peer that restarts at a new address %s its state',
    async ([network, , order, optionsOf]) => {
      for (const [index, host] of HOSTS.entries()) {
        moveTo(host, `${network}.${10 + index}`);
        shell(host, `ip link add vpn type veth peer name nowhere; ip address add 10.8.${index}.2/24 dev vpn`);
        shell(host, 'ip link set vpn up; ip link set nowhere up; ip route replace default dev vpn');
      }
      const run = new Run({ peers: 3 });
      const [first, ...others] = await run.startAll(order, optionsOf);
      first!.kill();
      await first!.ended;
      moveTo(order[0]!, `${network}.77`);
      await run.expectOneModel([...others, ...(await run.startAll(order.slice(0, 1), optionsOf))]);
    },
  );

  test('name the likely causes while a firewall is in the way, and meet once it is open', async () => {
    const block = (rule: string) => {
      const rules = `table ip filter { chain input { type filter hook input priority 0; ${rule}; }; }`;
      for (const host of HOSTS) shell(host, `nft flush ruleset; echo '${rules}' | nft -f -`);
    };
    block('iifname eth0 udp dport 5353 drop');
    const run = new Run({});
    const peers = await Promise.all(PAIR.map((host) => run.start(host)));
    await until(() => /firewall.*guest Wi-Fi.*WSL/.test(peers[0]!.stderr));
    block('iifname eth0 tcp flags syn reject');
    await until(() => /has announced \/ip4\/192\.168\.1\.1.*cannot be reached.*fixed port/.test(peers[0]!.stderr));
    block('accept');
    await run.expectOneModel(peers);
  });

  test('send no multicast unless asked to', async () => {
    await new Run({ join: [] }).start('laptop');
    expect(hosts.run('laptop', 'ss', '-Hlun')).not.toContain(':5353');
  });

  test('train with the built-in trainer', async () => {
    await workplace.run('plan', 'small.mjs', '--peers=2', '--out', 'manifest.json');
    const command = ['peer', '--run', 'manifest.json', '--join', 'lan', '--threads', '1', '--json'];
    const peers = PAIR.map((host) => new BuiltMurmur(command, workplace.folder, hosts.on(host)));
    expect((await Promise.all(peers.map(({ ended }) => ended))).map(({ status }) => status)).toEqual([0, 0]);
    const reports = peers.map((peer) => peer.event('finished')!.report);
    expect(new Set(reports.map(({ fingerprint }) => fingerprint)).size).toBe(1);
    expect(peers.map((peer) => peer.event('ready')!.shard).sort()).toEqual([0, 1]);
  });
});
