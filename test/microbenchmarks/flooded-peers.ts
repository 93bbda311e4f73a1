import { type ChildProcess, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import type { PeerEvent } from '../../peer/events/events.ts';
import { testManifest } from '../support/manifest.ts';
import { flood } from '../support/strangers.ts';

/**
 * Measures how much the rounds of two peers slow down while clients without the swarm key open 200 connections per
 * second to one of them.
 *
 * Usage: npm run build && npx tsx test/microbenchmarks/flooded-peers.ts
 */
const WATCHED_MS = 5_000;
const TURNS = 4;

const murmur = fileURLToPath(new URL('../../dist/bin/murmur.js', import.meta.url));
const folder = await mkdtemp(join(tmpdir(), 'murmur-flooded-'));
const manifest = join(folder, 'manifest.json');
const run = testManifest({ peers: 2, target: { value: 1 }, limits: { samples: 1e9, seconds: 300 } });
await writeFile(manifest, JSON.stringify(run));
const env = { ...process.env, MURMUR_KEY: randomBytes(32).toString('hex') };
const rounds = new Map<ChildProcess, number>();

/** Starts a peer and resolves with its address once it is listening. */
function start(shard: number, ...join: string[]): Promise<string> {
  const args = [
    'peer',
    '--json',
    '--run',
    manifest,
    '--shard',
    `${shard}`,
    '--listen',
    '/ip4/127.0.0.1/tcp/0',
    ...join,
  ];
  const peer = spawn(process.execPath, [murmur, ...args], { env, stdio: ['ignore', 'pipe', 'inherit'] });
  let rest = '';
  return new Promise((resolve) => {
    peer.stdout.on('data', (text: Buffer) => {
      const lines = (rest + text).split('\n');
      rest = lines.pop()!;
      for (const line of lines) {
        const event = JSON.parse(line) as PeerEvent;
        if (event.type === 'listening') resolve(event.addresses[0]!);
        if (event.type === 'progress') rounds.set(peer, event.progress.round);
      }
    });
  });
}

async function roundsWithin(ms: number): Promise<number> {
  const total = () => [...rounds.values()].reduce((sum, round) => sum + round, 0);
  const before = total();
  await sleep(ms);
  return total() - before;
}

const address = await start(0);
await start(1, '--join', address);
await sleep(WATCHED_MS);
let calm = 0;
let flooded = 0;
for (let turn = 0; turn < TURNS; turn++) {
  calm += await roundsWithin(WATCHED_MS);
  const strangers = flood(Number(/tcp\/(\d+)/.exec(address)![1]));
  flooded += await roundsWithin(WATCHED_MS);
  strangers.end();
  await sleep(1_000);
}
for (const peer of rounds.keys()) peer.kill('SIGKILL');
await rm(folder, { recursive: true });
console.log(`${calm} rounds, and ${flooded} under the flood: each takes ${(calm / flooded).toFixed(2)} times as long`);
