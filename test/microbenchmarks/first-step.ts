import { spawn } from 'node:child_process';
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { PeerEvent } from '../../peer/events/events.ts';

/** Measures the time from `npm start` to the first training step in a built clone, as the median of nine starts. */
const STARTS = 9;

async function secondsToFirstStep(): Promise<number> {
  const folder = await mkdtemp(join(tmpdir(), 'murmur-start-'));
  const beganMs = Date.now();
  const run = spawn('npm', ['start', '--', '--out', folder], { stdio: 'ignore', detached: true });
  try {
    for (;;) {
      await sleep(100);
      const [name] = await readdir(folder);
      const log = name === undefined ? '' : await readFile(join(folder, name, 'events.jsonl'), 'utf8').catch(() => '');
      const lines = log.split('\n').slice(0, -1);
      const started = lines.map((line) => JSON.parse(line) as PeerEvent).find(({ type }) => type === 'started');
      if (started !== undefined) return (started.atMs - beganMs) / 1000;
    }
  } finally {
    // Kill the whole process group.
    process.kill(-run.pid!, 'SIGKILL');
    await rm(folder, { recursive: true, force: true, maxRetries: 5 });
  }
}

const seconds: number[] = [];
for (let start = 0; start < STARTS; start++) {
  seconds.push(await secondsToFirstStep());
  console.log(`${seconds.at(-1)!.toFixed(2)} s`);
}
const middle = seconds.sort((one, other) => one - other)[STARTS >> 1]!;
console.log(
  `Node ${process.version}: ${middle.toFixed(2)} s, ${seconds[0]!.toFixed(2)} to ${seconds.at(-1)!.toFixed(2)}`,
);
