/**
 * The runner tests' own stand-in for `murmur peer`: speaks its options, its event lines and its IPC, and trains
 * nothing. The manifest's name says how it behaves.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { PeerReport, Progress } from '../../../peer/events/events.ts';
import type { Manifest } from '../../../trainer/manifest.ts';

const { values } = parseArgs({
  args: process.argv.slice(3),
  options: {
    json: { type: 'boolean' },
    run: { type: 'string' },
    models: { type: 'string' },
    data: { type: 'string' },
    'local-rank': { type: 'string' },
    'local-size': { type: 'string' },
    threads: { type: 'string' },
    state: { type: 'string' },
    shard: { type: 'string', multiple: true },
    listen: { type: 'string', multiple: true },
    join: { type: 'string', multiple: true },
  },
});
const manifest = JSON.parse(readFileSync(values.run!, 'utf8')) as Manifest;
const shards = values.shard!.map(Number);
const shard = shards[0]!;
/** An event of each of this process' peers. */
const emit = (type: string, fieldsOf: (shard: number) => object) => {
  const events = shards.map((each) => ({ type, atMs: Date.now(), peer: `peer-${each}`, ...fieldsOf(each) }));
  process.stdout.write(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
};

process.once('disconnect', () => process.exit(1));
if (manifest.name === 'deaf') process.on('SIGTERM', () => {});
if (manifest.name === 'obedient') {
  process.on('SIGTERM', () => {
    emit('finished', (shard) => ({ report: reportOf(shard) }));
    process.exit(3);
  });
}

const applied = Object.fromEntries(Array.from({ length: manifest.peers }, (_, index) => [`peer-${index}`, 10]));
const progress: Progress = {
  round: 10,
  samples: 1000,
  swarmSamples: 1000 * manifest.peers,
  samplesPerSecond: 500,
  loss: Number.NaN,
  accuracy: 0.8,
  latentAccuracy: 0.8,
  bytesSent: 5000,
  bytesReceived: 5000,
  updateAgeSeconds: { p50: 0.2, p99: 0.4 },
  published: 10,
  applied,
  members: manifest.peers,
  lookahead: 'auto',
  footprint: null,
  clockLeadsMs: null,
};
const reportOf = (shard: number): PeerReport => ({
  rounds: 10,
  samples: 1000,
  localSteps: 40,
  trainingLoss: 0.125,
  accuracy: 0.9 + shard / 100,
  latentAccuracy: 0.9,
  file: null,
  replicaBytes: 400,
  denseBytes: 400,
  computeSeconds: 1,
  codecSeconds: 0.1,
  evaluationSeconds: 0.1,
  blockedSeconds: 0,
  longestBlockSeconds: 0,
  bytesSent: 6000,
  bytesReceived: 6000,
  updateAgeSeconds: { p50: 0.2, p99: 0.4 },
  published: 10,
  applied,
  fingerprint: 'ab',
  fingerprintHolds: true,
  vector: { 'peer-0/00': 10 },
  ...(manifest.name === 'one-freezes' && { complete: false }),
  invalidMessages: 0,
  footprint: null,
});

/** Whether something has happened in the run, as a file in its folder tells; says so for the next to ask. */
const happened = (what: string) => {
  const file = join(dirname(values.run!), what);
  if (existsSync(file)) return true;
  writeFileSync(file, '');
  return false;
};
const until = async (what: string) => {
  while (!existsSync(join(dirname(values.run!), what))) await sleep(20);
};

/** Who dies when it is first started. */
const victim = { 'first-dies-unheard': 0, 'first-dies-heard': 0, 'dies-early': 1 }[manifest.name];
const dieOnce = () => {
  if (!happened('died')) process.exit(7);
  happened('back');
};

if (manifest.name === 'first-dies-unheard' && shard === victim) dieOnce();
if (manifest.name === 'loads-long') await until('all-begin');
if (manifest.name === 'slow' && shard > 0) await until('others-begin');
emit('listening', (shard) => ({ shard, addresses: [`/ip4/127.0.0.1/tcp/${4000 + shard}`] }));
const known = /^\/ip4\/127\.0\.0\.1\/tcp\/[1-9]\d*$/;
if (!known.test((shard > 0 ? values.join : values.listen)?.[0] ?? '')) throw new Error('was not told whom to join');
emit('ready', () => ({ backend: 'cpu', parameters: 100, shardSamples: 50, testSamples: 20 }));
if (manifest.name !== 'first-dies-unheard' && shard === victim) dieOnce();
if (victim !== undefined) await until('back');
const refuses = manifest.name.startsWith('refuses') && shard === 1;
if (!refuses || manifest.name === 'refuses-late') {
  emit('started', () => ({ members: manifest.peers }));
  emit('progress', () => ({ progress }));
}
if (manifest.name === 'warns') {
  emit('warning', () => ({ code: 'BACKEND_FALLBACK', message: 'using the next backend' }));
  emit('warning', () => ({ code: 'DATA_VALUES', message: 'printed by the runner already' }));
  emit('warning', (shard) => ({ code: 'LAST_GOOD_MODEL', message: `saved ${shard}.mur` }));
}

if (['slow', 'one-freezes'].includes(manifest.name)) await until('all-end');
if (manifest.name === 'all-die' || (manifest.name === 'dies' && shard === 1)) {
  console.error('first line\nthe last words');
  process.exit(7);
}
if (refuses) {
  const failure = { code: 'DATA_CORRUPT', file: 'images', field: 'magic', problem: 'is 7', hint: 'fetch it again' };
  process.send!({ failure }, () => process.exit(2));
} else if (
  ['endless', 'obedient', 'deaf', 'refuses'].includes(manifest.name) ||
  (['one-stays', 'one-freezes'].includes(manifest.name) && shard === 1) ||
  (manifest.name === 'endless-control' && manifest.exchange.strategy === 'none')
) {
  setInterval(() => {}, 1000);
} else {
  if (manifest.name === 'impostor') {
    const started = { type: 'started', atMs: 0, peer: 'stranger', members: 9 };
    const listening = { type: 'listening', atMs: 0, peer: 'stranger', shard: 1 - shard, addresses: [] };
    process.stdout.write(`${JSON.stringify(started)}\n${JSON.stringify(listening)}\n`);
  }
  if (manifest.name === 'garbage') {
    process.stdout.write('not json\n{"type":"progress"}\n\x00\xff\n');
    process.stdout.write(`${'x'.repeat(3 << 20)}\n`);
  }
  emit('evaluation', () => ({
    swarmSamples: 1000,
    accuracy: 0.9,
    latentAccuracy: null,
    whole: true,
    tookSeconds: manifest.name === 'scores-long' ? 100 : 0.1,
    bytesSent: 5500,
  }));
  const reaches = manifest.exchange.strategy !== 'none' && manifest.name !== 'misses';
  if (reaches) emit('converged', () => ({ swarmSamples: 3000, bytesSent: 5500 }));
  emit('finishing', () => ({ reason: reaches ? 'target' : 'samples' }));
  if (manifest.name === 'scores-long') await until('all-end');
  emit('finished', (shard) => ({ report: reportOf(shard) }));
  process.exitCode = reaches ? 0 : 3;
  process.removeAllListeners('disconnect');
  process.disconnect!();
}
