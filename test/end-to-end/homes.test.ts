/** @module-tag root */
import { spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { beforeAll, describe, type TestContext, test } from 'vitest';
import { HOME_ADDRESS, Homes, type Nat, whyHomesUnavailable } from '../support/homes.ts';
import { BuiltMurmur, until } from './built-murmur.ts';
import { Workplace } from './workplace.ts';

const RELAYS = Homes.PUBLIC.map((address) => `${address}:4001`);
const BOTH_RELAYS = RELAYS.flatMap((relay) => ['--relay', relay]);
const OUTAGE_MS = 60_000;
/** With a tight staleness bound on a slow link, the link sets the pace, and the peers leave the processor idle. */
const PACED = [
  'exchange.strategy=partial',
  'exchange.staleness=2',
  'exchange.partitions=1',
  'exchange.density=0.25',
  'target.value=1',
];
const PLANS = {
  endless: [...PACED, 'limits.samples=100000000', 'limits.seconds=600', 'evaluation.everySamples=100000000'],
  // A peer that is cut off reaches this limit alone within seconds, and then waits for the others.
  short: [...PACED, 'limits.samples=40000', 'limits.seconds=600', 'evaluation.everySamples=100000000'],
};

/** An own loop of any size that trains until shortly after the file `stop` exists, and then prints its summary and its error. */
const OWN_LOOP = `
import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { joinSwarm } from '${new URL('../../dist/api/swarm.js', import.meta.url).href}';

const w = new Float32Array(Number(process.argv[3]));
const target = w.map((_, i) => Math.sin(i));
const swarm = await joinSwarm({ tensors: { w }, name: 'homes', peers: 3, shard: Number(process.argv[2]), relay: '${RELAYS[0]}', key: '../swarm.key' });
console.log('training');
// A busy machine takes fewer steps per second, so the last ones are counted.
for (let last = 60; last > 0; last -= Number(existsSync('stop'))) {
  for (let i = 0; i < w.length; i++) w[i] += 0.05 * (target[i] - w[i] + 0.01 * (Math.random() - 0.5));
  await swarm.step();
  await setTimeout(50);
}
const { complete, fingerprint } = await swarm.finish();
console.log(JSON.stringify({ complete, fingerprint, hasLearned: w.every((value, i) => Math.abs(value - target[i]) < 0.05) }));
`;

const workplace = new Workplace();
const lack = whyHomesUnavailable() ?? (spawnSync('tcpdump', ['--version']).error ? 'tcpdump is not installed' : null);

/** Three homes, with the processes that one test starts in them and on the public hosts. */
class Lab {
  readonly #started: BuiltMurmur[] = [];
  readonly #loopOutputs: (() => string)[] = [];
  readonly homes: Homes;
  readonly #folder: string;
  peers: BuiltMurmur[] = [];

  private constructor(homes: Homes, folder: string) {
    this.homes = homes;
    this.#folder = folder;
  }

  static async start(nat: Nat, { task, onTestFailed, onTestFinished }: TestContext): Promise<Lab> {
    const lab = new Lab(await Homes.start(3, nat), workplace.path(task.id));
    await mkdir(lab.#folder);
    lab.homes.limit(2);
    onTestFailed(() => {
      for (const each of lab.#started)
        console.error(each.stdout.match(/^.*"(warning|member|finishing)".{0,160}/gm)?.join('\n'), each.stderr);
      for (const output of lab.#loopOutputs) console.error(output());
    });
    onTestFinished(() => lab.homes.close());
    return lab;
  }

  on(host: string, args: readonly string[], env = {}): BuiltMurmur {
    const started = new BuiltMurmur(args, this.#folder, this.homes.hosts.on(host), env);
    this.#started.push(started);
    return started;
  }

  /** Starts `OWN_LOOP` in a home. */
  async ownLoop(
    home: number,
    parameters = 1000,
  ): Promise<{ readonly output: () => string; readonly ended: Promise<unknown> }> {
    const script = `${this.#folder}/loop${home}.mjs`;
    await writeFile(script, `process.chdir(${JSON.stringify(this.#folder)});${OWN_LOOP}`);
    const child = this.homes.hosts.spawn(`home${home}`, [process.execPath, script, `${home}`, `${parameters}`]);
    let output = '';
    for (const stream of [child.stdout!, child.stderr!]) stream.on('data', (chunk) => (output += chunk));
    this.#loopOutputs.push(() => output);
    return { output: () => output, ended: once(child, 'close') };
  }

  stopOwnLoops(): Promise<void> {
    return writeFile(`${this.#folder}/stop`, '');
  }

  async relay(index: number): Promise<BuiltMurmur> {
    const relay = this.on(`public${index}`, ['relay', '--listen', '0.0.0.0:4001', '--key', '../swarm.key']);
    await until(() => relay.stdout.includes('listening'));
    return relay;
  }

  /** Starts the first peer from the manifest, and the other two from the invitation alone. Waits until all train. */
  async train(plan: keyof typeof PLANS, addresses: readonly string[], firstHost = 'home0'): Promise<string> {
    const common = ['--json', '--threads', '1', '--models', '.'];
    const run = [`../${plan}/manifest.json`, '--key', '../swarm.key'];
    const own = firstHost === 'home0' ? addresses : ['--listen', '0.0.0.0:4001'];
    const first = this.on(firstHost, ['peer', '--run', ...run, ...own, ...common]);
    const invitation = (await this.on('home0', ['invite', ...run, ...addresses]).ended).stdout.trim();
    this.peers = [
      first,
      this.on('home1', ['join', invitation, ...common]),
      this.on('home2', ['join', ...common], { MURMUR_INVITE: invitation }),
    ];
    await Promise.all(this.peers.map((peer) => peer.told('started')));
    return invitation;
  }

  /** Waits until each peer reports this path to both others. */
  async connected(path: string): Promise<void> {
    const pathsOf = (peer: BuiltMurmur) => Object.values(progressOf(peer)?.paths ?? {}).filter((each) => each === path);
    await until(() => this.peers.every((peer) => pathsOf(peer).length === 2));
  }

  /** Waits until every peer has applied updates that each other peer publishes from now on. */
  async exchanging(peers = this.peers): Promise<void> {
    await sleep(1_000);
    const marks = peers.map((peer) => [peer.event('listening')!.peer, progressOf(peer)!.published] as const);
    const hasNews = (peer: BuiltMurmur) =>
      marks.every(([name, mark], index) => peers[index] === peer || progressOf(peer)!.applied![name]! > mark);
    await until(() => peers.every(hasNews));
  }

  stop(): void {
    for (const peer of this.peers) peer.kill('SIGINT');
  }

  /** Waits for the peers to exit, and returns their exit statuses and how many different models they saved. */
  async outcome(peers = this.peers) {
    const statuses = (await Promise.all(peers.map(({ ended }) => ended))).map(({ status }) => status);
    const reports = peers.map((peer) => peer.event('finished')!.report);
    const files = await Promise.all(reports.map(({ file }) => readFile(file!, 'base64')));
    return { statuses, complete: reports.map(({ complete }) => complete), models: new Set(files).size };
  }
}

function progressOf(peer: BuiltMurmur) {
  return peer.events().findLast((event) => event.type === 'progress')?.progress;
}

function warningOf(peer: BuiltMurmur, code: string) {
  return peer.events().find((event) => event.type === 'warning' && event.code === code);
}

const equalModels = (status: number, peers = 3) => ({
  statuses: Array(peers).fill(status),
  complete: Array(peers).fill(true),
  models: 1,
});

describe.skipIf(lack !== null).concurrent(`three homes behind NATs ${lack ?? ''}`, { timeout: 240_000 }, () => {
  beforeAll(async () => {
    await Promise.all(
      Object.entries(PLANS).map(async ([name, settings]) => {
        await mkdir(workplace.path(name));
        const flags = settings.flatMap((setting) => ['--set', setting]);
        await new BuiltMurmur(['plan', 'small.mjs', '--out', `${name}/manifest.json`, ...flags], workplace.folder)
          .ended;
      }),
    );
    await new BuiltMurmur(['key', 'swarm.key'], workplace.folder).ended;
  });

  // This test mostly waits, so the others run beside it.
  test('warn when the only relay is gone for a minute, and end with equal models after its return', async (context) => {
    const lab = await Lab.start('random-port', context);
    const relay = await lab.relay(0);
    // The second relay never runs.
    await lab.train('short', BOTH_RELAYS);
    // The host falls silent, so no peer learns of the loss from a reset.
    lab.homes.hosts.onBridge('ip', 'link', 'set', 'dev', 'public0', 'nomaster');
    await relay.destroy();
    await sleep(OUTAGE_MS);
    for (const peer of lab.peers) context.expect(warningOf(peer, 'CUT_OFF')).toBeDefined();
    lab.homes.hosts.onBridge('ip', 'link', 'set', 'dev', 'public0', 'master', 'bridge');
    await lab.relay(0);
    context.expect(await lab.outcome()).toEqual(equalModels(3));
  });

  describe('one after another', { concurrent: false }, () => {
    test('connect directly, contact only given addresses, survive a move, and outlive the relay', async (context) => {
      const { expect } = context;
      const lab = await Lab.start('port-preserving', context);
      const capture = lab.homes.hosts.spawn('home1', ['tcpdump', '-lnqti', 'eth0', '-Q', 'out', 'ip']);
      let packets = '';
      capture.stdout!.on('data', (chunk) => (packets += chunk));
      await once(capture.stderr!, 'data');
      const relay = await lab.relay(0);
      await lab.train('endless', ['--relay', RELAYS[0]!]);
      await lab.connected('direct');

      const given = [Homes.PUBLIC[0], HOME_ADDRESS, ...[0, 2].map((home) => Homes.routerAddresses(home)[0])];
      const contacted = new Set([...packets.matchAll(/> (\d+\.\d+\.\d+\.\d+)/g)].map(([, address]) => address));
      expect([...contacted].filter((address) => !given.includes(address))).toEqual([]);
      expect(contacted).toContain(Homes.PUBLIC[0]);

      const moved = lab.peers[2]!;
      lab.homes.move(2);
      await lab.exchanging();
      const returns = moved.events().filter((event) => event.type === 'member' && event.state === 'back');
      expect(returns).not.toEqual([]);
      await lab.connected('direct');

      await relay.destroy();
      await lab.exchanging();
      lab.stop();
      expect(await lab.outcome()).toEqual(equalModels(3));
    });

    test('fail over to a second relay, and claim no shared result if that is lost too', async (context) => {
      const { expect } = context;
      const lab = await Lab.start('random-port', context);
      const relays = await Promise.all([lab.relay(0), lab.relay(1)]);
      await lab.train('endless', BOTH_RELAYS);
      await lab.connected('relayed');
      const sent = (index: number) =>
        Number(lab.homes.shell(`public${index}`, "awk '/eth0/ { print $10 }' /proc/net/dev"));
      const busier = sent(0) > sent(1) ? 0 : 1;
      await relays[busier]!.destroy();
      await lab.exchanging();

      await relays[1 - busier]!.destroy();
      await until(() => lab.peers.every((peer) => warningOf(peer, 'CUT_OFF')));
      lab.stop();
      expect(await lab.outcome()).toEqual({ statuses: [4, 4, 4], complete: [false, false, false], models: 3 });
      expect(lab.peers.some((peer) => peer.event('converged'))).toBe(false);
    });

    test('run own loops through a relay, and end with one model after it restarts', async (context) => {
      const lab = await Lab.start('random-port', context);
      const relay = await lab.relay(0);
      const loops = await Promise.all([0, 1, 2].map((home) => lab.ownLoop(home)));
      const allPrint = (text: string) => until(() => loops.every(({ output }) => output().includes(text)));
      await allPrint('training\n');
      await relay.destroy();
      await allPrint('cut off from the swarm');
      await lab.relay(0);
      await allPrint('no longer cut off');
      await sleep(5_000);
      await lab.stopOwnLoops();
      await Promise.all(loops.map(({ ended }) => ended));
      const summaries = loops.map(({ output }) => JSON.parse(/^\{.*/m.exec(output())![0]));
      context.expect(summaries).toEqual(Array(3).fill({ ...summaries[0], complete: true, hasLearned: true }));
    });

    test('upload each update once, and end with one model after the forwarder is killed', async (context) => {
      const lab = await Lab.start('port-preserving', context);
      // The uplink has to be the limit, even on a machine that takes few steps per second.
      lab.homes.limit(0.4, 20);
      const relay = await lab.relay(0);
      const loops = await Promise.all([0, 1, 2].map((home) => lab.ownLoop(home, 100_000)));
      const [relayName] = /12D3Koo\w+/.exec(relay.stdout)!;
      const lastChoice = (output: string) => output.match(/uploading (each update|updates) .*/g)?.at(-1) ?? '';
      const usingRelay = () => loops.filter(({ output }) => lastChoice(output()).includes(relayName)).length;
      await until(() => usingRelay() === 3);
      await sleep(3_000);
      await relay.destroy();
      await until(() => usingRelay() === 0);
      await sleep(5_000);
      await lab.stopOwnLoops();
      await Promise.all(loops.map(({ ended }) => ended));
      const summaries = loops.map(({ output }) => JSON.parse(/^\{.*/m.exec(output())![0]));
      context.expect(summaries).toEqual(Array(3).fill({ ...summaries[0], complete: true, hasLearned: true }));
    });

    test('use a public peer as their relay, and go on when it dies', async (context) => {
      const lab = await Lab.start('port-preserving', context);
      const invitation = await lab.train('endless', ['--join', RELAYS[0]!], 'public0');
      await lab.connected('direct');
      await lab.peers.shift()!.destroy();
      await lab.exchanging();
      lab.stop();
      context.expect(await lab.outcome()).toEqual(equalModels(3, 2));
      for (const { stdout, stderr } of lab.peers)
        context.expect(stdout + stderr).not.toContain(invitation.slice(8, 40));
    });
  });
});
