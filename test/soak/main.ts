/**
 * The soak test: three real peers with a key exchange a large volume over loopback, while they are paused in turn and
 * one is killed and restarted. They must end with one model, and their memory and descriptors must stay flat.
 *
 * Run it with `npm run soak -- [--gigabytes 2] [--warm-up 300] [--parameters 32767]`.
 */
import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { freePort } from '../../runner/local/free-port.ts';
import { formatBytes, formatSeconds } from '../../src/support/format.ts';
import { sleep } from '../../src/system/clock.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { SoakPeer, type Usage } from './soak-peer.ts';

const PEERS = 3;
const LIMIT_MS = 1_800_000;
/** The run is a series of periods. Each ends with a sample of the resources, and every few begin with a pause. */
const PERIODS_PER_WARM_UP = 20;
const PERIODS_PER_PAUSE = 4;
/** The pauses, as fractions of the warm-up. By default, the longest makes the others declare the peer failed. */
const PAUSES = [0.01, 0.03, 0.12];
/** Garbage collection moves the resident size of a process by this much, whatever its leaks. */
const MAX_GROWTH: Usage = { residentBytes: 32e6, descriptors: 2 };

const { values } = parseArgs({
  options: {
    gigabytes: { type: 'string', default: '2' },
    /** The seconds after which the resources must be flat. The run lasts at least twice as long. */
    'warm-up': { type: 'string', default: '300' },
    /** The default is the largest model that is not streamed, which gives the most volume. */
    parameters: { type: 'string', default: `${2 ** 15 - 1}` },
  },
});
const wantedBytes = 1e9 * Number(values.gigabytes);
const warmUpMs = 1000 * Number(values['warm-up']);

const median = (numbers: readonly number[]) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1]!;

/** Prints the resources in the first and in the last third of the samples, and returns whether they are flat. */
function isFlat(name: string, samples: readonly Usage[]): boolean {
  const third = Math.ceil(samples.length / 3);
  const [early, late] = [samples.slice(0, third), samples.slice(-third)].map((part) => ({
    residentBytes: median(part.map(({ residentBytes }) => residentBytes)),
    descriptors: median(part.map(({ descriptors }) => descriptors)),
  })) as [Usage, Usage];
  const memory = `${formatBytes(early.residentBytes)} to ${formatBytes(late.residentBytes)}`;
  console.log(`${name}: ${memory}, ${early.descriptors} to ${late.descriptors} descriptors`);
  return (['residentBytes', 'descriptors'] as const).every((key) => late[key] - early[key] <= MAX_GROWTH[key]);
}

/** Returns what has gone wrong. */
async function soak(peers: readonly SoakPeer[]): Promise<string[]> {
  const bytesSent = () => peers.reduce((sum, peer) => sum + peer.bytesSent, 0);
  const samples = peers.map(() => ({ script: [] as Usage[], sidecar: [] as Usage[] }));
  const launchMs = systemClock.nowMs();
  while (peers.some((peer) => peer.isRunning && peer.bytesSent === 0)) await sleep(systemClock, 200);
  const startMs = systemClock.nowMs();
  for (let period = 1; systemClock.nowMs() - launchMs < LIMIT_MS; period++) {
    const elapsedMs = systemClock.nowMs() - startMs;
    if (!peers.every(({ isRunning }) => isRunning)) return ['a peer has exited'];
    if (elapsedMs >= 2 * warmUpMs && bytesSent() >= wantedBytes) break;
    if (period === PERIODS_PER_PAUSE + 1) await peers[1]!.restart();
    if (period % PERIODS_PER_PAUSE === 0) {
      const turn = period / PERIODS_PER_PAUSE;
      const peer = peers[turn % PEERS]!;
      peer.signal('SIGSTOP');
      await sleep(systemClock, warmUpMs * PAUSES[(turn + Math.floor(turn / PEERS)) % PAUSES.length]!);
      peer.signal('SIGCONT');
      console.log(`${formatSeconds(elapsedMs / 1000)}: ${formatBytes(bytesSent())} sent`);
    }
    await sleep(systemClock, warmUpMs / PERIODS_PER_WARM_UP);
    for (const [shard, peer] of elapsedMs >= warmUpMs ? peers.entries() : []) {
      for (const [name, usage] of Object.entries(peer.usage())) samples[shard]![name as 'script'].push(usage);
    }
  }
  const results = await Promise.all(peers.map((peer) => peer.finish()));
  console.log(`${formatBytes(bytesSent())} in ${formatSeconds((systemClock.nowMs() - launchMs) / 1000)}`);
  const growing = samples.flatMap((each, shard) =>
    Object.entries(each).flatMap(([name, usage]) =>
      isFlat(`${name} ${shard}`, usage) ? [] : `${name} ${shard} grows`,
    ),
  );
  const isOneModel = results.every((each) => each?.complete && each.digest === results[0]!.digest);
  return [
    ...growing,
    ...(isOneModel ? [] : ['the peers have not ended with one model']),
    ...(bytesSent() >= wantedBytes ? [] : ['the peers have not reached the volume in time']),
  ];
}

const folder = mkdtempSync(join(tmpdir(), 'murmur-soak-'));
const key = randomBytes(32).toString('hex');
const addresses = await Promise.all(Array.from({ length: PEERS }, async () => `127.0.0.1:${await freePort()}`));
const peers = addresses.map((listen, shard) => {
  const place = { peers: PEERS, shard, listen, join: shard === 0 ? [] : [addresses[0]!] };
  return new SoakPeer({ ...place, parameters: Number(values.parameters), state: join(folder, `${shard}`) }, key);
});
// The peers are in process groups of their own, which Ctrl-C does not reach.
process.on('SIGINT', () => process.exit(130));
process.on('exit', () => {
  for (const peer of peers) peer.signal('SIGKILL');
  rmSync(folder, { recursive: true, force: true });
});
const problems = await soak(peers);
console.log(problems.length === 0 ? 'The peers have ended with one model.' : `Failed: ${problems.join('; ')}.`);
process.exit(problems.length === 0 ? 0 : 1);
