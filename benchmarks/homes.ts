import { createHash, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { PeerEvent } from '../peer/events/events.ts';
import { KEY_BYTES } from '../protocols/transports/libp2p/shared-key.ts';
import { formatInvitation } from '../runner/keys/invitation.ts';
import { ownPeerCommand } from '../runner/local/supervised-peer.ts';
import { formatBytes, formatSeconds } from '../src/support/format.ts';
import { HOME_ADDRESS, Homes, whyHomesUnavailable } from '../test/support/homes.ts';
import { ALLOCATOR_SETTINGS } from './allocator.ts';
import type { Benchmark, BenchmarkOptions } from './benchmark.ts';
import { markdownTable, NOT_MEASURED } from './blocks.ts';
import { jsonLines, outputOf, readCachedOutput } from './commands.ts';
import { delayOutgoing } from './delay-line.ts';

const STEPS = 30;
const MBITS = 10;
const DELAY_MS = 50;
const PORT = 4001;
const SETTINGS = { loopback: 'loopback', homes: `two homes, ${MBITS} Mbit/s, ${DELAY_MS} ms` } as const;
type Setting = keyof typeof SETTINGS;

interface Result {
  /** The time from the first step to the final adapter. */
  readonly trainingSeconds: number;
  readonly processSeconds: number;
  readonly bytes: number;
  readonly path: string;
  readonly isIdentical: boolean;
}

/** Runs `examples/lora.py` on two homes behind NATs, and on loopback. */
export const homes: Benchmark = {
  name: 'homes',
  minutes: 5,
  async run(options) {
    const fileOf = (setting: Setting) => join(options.out, `${setting}.jsonl`);
    const lack = options.datasets.text === undefined ? '--text is not given' : whyHomesUnavailable();
    const rows = [['two peers on', 'training', 'whole process', 'sent', 'path', 'adapters']];
    const results: Result[] = [];
    for (const setting of Object.keys(SETTINGS) as Setting[]) {
      if (!options.cachedOnly && !existsSync(fileOf(setting))) {
        if (lack !== null) console.log(`skipped: ${lack}`);
        else await writeFile(fileOf(setting), JSON.stringify(await measure(setting, options)));
      }
      const [result] = await readCachedOutput<Result>(fileOf(setting));
      if (result === undefined) return NOT_MEASURED;
      results.push(result);
      const times = [result.trainingSeconds, result.processSeconds].map(formatSeconds);
      const adapters = result.isIdentical ? 'identical' : '**different**';
      rows.push([SETTINGS[setting], ...times, formatBytes(result.bytes), result.path, adapters]);
    }
    const ratio = (key: 'trainingSeconds' | 'processSeconds') => (results[1]![key] / results[0]![key]).toFixed(2);
    const summary = `training takes ${ratio('trainingSeconds')} times as long, and the whole process ${ratio('processSeconds')} times`;
    return `${markdownTable(rows)}\n\nBetween the homes, ${summary}.`;
  },
};

/** The hosts cannot reach the internet, so the model must be in the cache of Hugging Face. */
async function measure(setting: Setting, { python, datasets, out }: BenchmarkOptions): Promise<Result> {
  const lab = await Homes.start(2, 'port-preserving');
  const folder = await mkdtemp(join(tmpdir(), 'murmur-homes-'));
  try {
    const key = randomBytes(KEY_BYTES);
    const places = setting === 'homes' ? await betweenHomes(lab, key, python) : onLoopback(key);
    const script = [python, 'examples/lora.py', `--text=${datasets.text}`, `--steps=${STEPS}`, `--output=${folder}`];
    const eventsFile = join(out, `${setting}.events.jsonl`);
    await rm(eventsFile, { force: true });
    const env = { ...ALLOCATOR_SETTINGS, HF_HUB_OFFLINE: '1', OMP_NUM_THREADS: '1', MURMUR_EVENTS: eventsFile };
    const startMs = performance.now();
    await Promise.all(
      places.map(({ host, ...own }) => outputOf([...lab.hosts.on(host), ...script], { ...env, ...own })),
    );
    const processSeconds = (performance.now() - startMs) / 1000;
    const events = jsonLines<PeerEvent>(await readFile(eventsFile, 'utf8'));
    const finished = events.filter((event) => event.type === 'finished');
    const progress = events.filter((event) => event.type === 'progress');
    const hashOf = async (shard: number) =>
      createHash('sha256')
        .update(await readFile(join(folder, `shard-${shard}`, 'adapter_model.safetensors')))
        .digest('hex');
    return {
      trainingSeconds: (finished.at(-1)!.atMs - events.find(({ type }) => type === 'started')!.atMs) / 1000,
      processSeconds,
      bytes: finished.reduce((sum, { report }) => sum + report.bytesSent, 0),
      path: String(Object.values(progress[progress.length >> 1]!.progress.paths!)),
      isIdentical: (await hashOf(0)) === (await hashOf(1)),
    };
  } finally {
    await lab.close();
    await rm(folder, { recursive: true });
  }
}

type Place = { readonly host: string } & NodeJS.ProcessEnv;

function onLoopback(key: Buffer): Place[] {
  const common = { MURMUR_KEY: key.toString('hex'), MURMUR_PEERS: '2', MURMUR_JOIN: `127.0.0.1:${PORT}` };
  return [PORT, 0].map((port) => ({ ...common, host: 'public0', MURMUR_LISTEN: `127.0.0.1:${port}` }));
}

async function betweenHomes(lab: Homes, key: Buffer, python: string): Promise<Place[]> {
  const { module, execArgv } = ownPeerCommand();
  const env = { ...process.env, MURMUR_KEY: key.toString('hex') };
  await once(lab.hosts.spawn('public0', [process.execPath, ...execArgv, module, 'relay'], { env }).stdout!, 'data');
  lab.limit(MBITS);
  const hosts = ['home0', 'home1'];
  for (const host of hosts) await delayOutgoing(lab.hosts, host, HOME_ADDRESS, python, DELAY_MS);
  const relays = [`${Homes.PUBLIC[0]}:${PORT}`];
  const invitation = formatInvitation({ key, digest: null, peers: 2, join: [], relays });
  return hosts.map((host) => ({ host, MURMUR_INVITE: invitation }));
}
