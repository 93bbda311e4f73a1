import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { globSync } from 'node:fs';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { freePort } from '../../runner/local/free-port.ts';
import { formatBytes } from '../../src/support/format.ts';
import { jsonLines } from '../commands.ts';
import { type Bench, MURMUR, type Row, type Timing } from './bench.ts';
import { SCENARIO, scenarioVariables } from './models.ts';

const LONG_RUN_SECONDS = 10_000;
const LOOPBACK = '--listen=127.0.0.1:0';

/** Times the commands that report on a run or prepare one. */
export async function* runCommands(bench: Bench): AsyncGenerator<Row> {
  const out = `logged-${Date.now()}`;
  await bench.run([...MURMUR, 'run', SCENARIO, '--peers=4', '--out', out], scenarioVariables(bench, 'small-mlp', 2000));
  const [short] = globSync(`${out}/*/events.jsonl`, { cwd: bench.folder });
  const run = dirname(short!);
  await writeFile(bench.path('long.jsonl'), stretched(await readFile(bench.path(short!), 'utf8'), LONG_RUN_SECONDS));
  for (const log of [short!, 'long.jsonl']) {
    const input = `log of ${formatBytes((await stat(bench.path(log))).size)}`;
    const ours = await bench.murmur(['report', log, `--run=${run}/manifest.json`, '--out=reports']);
    yield { feature: '`report`', input, ...ours, rival: await bench.rival('Matplotlib', 'report', log) };
  }
  yield {
    feature: '`watch`',
    input: 'until it serves',
    ...(await untilPrinted(bench, ['watch', run, '--port=0'], /http/)),
  };
  yield {
    feature: '`relay`',
    input: 'until it listens',
    ...(await untilPrinted(bench, ['relay', LOOPBACK], /127\.0\.0\.1/)),
  };
  const key = await bench.run([...MURMUR, 'key', `${out}/key`]);
  yield { feature: '`key`', input: '', ...bench.withoutNodeStart(key) };
  const others = [['list'], ['estimate', '--parameters=124M', '--step=300ms', '--uplink=20mbit'], ['doctor']];
  for (const args of others) yield { feature: `\`${args[0]}\``, input: '', ...(await bench.murmur(args)) };
  yield { feature: '`setup kernels --check`', input: '', ...(await bench.murmur(['setup', 'kernels', '--check'])) };
  yield* invitation(bench);
}

/** One peer waits for a second one, which joins it with an invitation. */
async function* invitation(bench: Bench): AsyncGenerator<Row> {
  await bench.run(
    [...MURMUR, 'plan', SCENARIO, '--peers=2', '--out=two.json'],
    scenarioVariables(bench, 'small-mlp', 200),
  );
  const key = `two-${Date.now()}.key`;
  await bench.run([...MURMUR, 'key', key]);
  const address = `127.0.0.1:${await freePort()}`;
  const first = bench.run([
    ...MURMUR,
    'peer',
    '--run=two.json',
    `--key=${key}`,
    `--listen=${address}`,
    '--shard=0',
    '--models=first',
  ]);
  const invited = await bench.best([...MURMUR, 'invite', 'two.json', `--key=${key}`, `--join=${address}`]);
  yield { feature: '`invite`', input: '', ...bench.withoutNodeStart(invited) };
  await writeFile(bench.path('invitation'), invited.stdout, { mode: 0o600 });
  const joined = await bench.run([
    ...MURMUR,
    'join',
    'invitation',
    LOOPBACK,
    '--models=second',
    `--state=join-${Date.now()}`,
  ]);
  await first;
  yield { feature: '`join`', input: 'MLP of 0.16 M, 2 × 100 steps', ...bench.withoutNodeStart(joined) };
}

/** Times a server until its standard output shows that it is ready. */
async function untilPrinted(bench: Bench, args: readonly string[], ready: RegExp): Promise<Timing> {
  const [program, ...rest] = [...MURMUR, ...args];
  const startMs = performance.now();
  const server = spawn(program!, rest, {
    cwd: bench.folder,
    env: bench.environment,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  const exited = once(server, 'exit');
  for await (const chunk of server.stdout.iterator({ destroyOnReturn: false })) {
    if (!ready.test(String(chunk))) continue;
    const seconds = (performance.now() - startMs) / 1000;
    server.kill();
    await exited;
    return bench.withoutNodeStart({ seconds });
  }
  throw new Error(`murmur ${args[0]} ended before it was ready`);
}

/** Makes a run's log longer, by repeating each peer's last progress event once per second. */
function stretched(log: string, seconds: number): string {
  const events = jsonLines<{ type: string; peer: string; atMs: number }>(log);
  const end = events.findIndex(({ type }) => type === 'finishing');
  const progress = events.slice(0, end).filter(({ type }) => type === 'progress');
  const last = [...new Map(progress.map((event) => [event.peer, event])).values()];
  const lines = (some: typeof events, delay: number) =>
    some.map((event) => `${JSON.stringify({ ...event, atMs: event.atMs + 1000 * delay })}\n`).join('');
  const repeated = Array.from({ length: seconds }, (_, second) => lines(last, second + 1));
  return [lines(events.slice(0, end), 0), ...repeated, lines(events.slice(end), seconds)].join('');
}
