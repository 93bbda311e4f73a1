import { resolve } from 'node:path';
import { Command } from 'commander';
import type { PeerEvent } from '../peer/events/events.ts';
import { fillDataCache } from '../peer/machine/data-cache.ts';
import { assignGpu } from '../peer/machine/tensorflow-home.ts';
import { showDownloads } from '../runner/local/download-bar.ts';
import { peerSinks } from '../runner/sinks/sinks.ts';
import type { BackendName } from '../src/compute/compute.ts';
import { dataSourceOf } from '../src/data/data-sources.ts';
import type { Manifest } from '../src/manifest.ts';
import type { PeerName } from '../src/sum/origin.ts';
import { MurmurError } from '../src/support/errors.ts';
import { allowedPeers } from './allowed-peers.ts';
import { exitStatus } from './exit-status.ts';
import {
  backendHelp,
  collectAddresses,
  collectShards,
  FIRST_PORT,
  parseBackend,
  parseCheckpointSeconds,
  parseLocalRank,
  parseLogBytes,
  parseMetricsPort,
  parsePort,
  parseThreads,
} from './flags.ts';
import { hostAddress, launchedPlace, localPlace, threadsOfProcess } from './launched-place.ts';
import { readManifest } from './manifest-file.ts';
import { givenKey } from './run-key.ts';
import { stopWhenTold } from './stop-on-signals.ts';

interface PeerFlags {
  run: string;
  listen?: string[];
  port?: number;
  announce?: string[];
  join?: string[];
  key?: string;
  allow?: string;
  shard?: number[];
  threads?: number;
  localRank?: number;
  data?: string;
  backend?: BackendName;
  state?: string;
  checkpointSeconds?: number;
  logBytes?: number;
  replicas?: string;
  metrics?: number;
  json?: boolean;
}

type PlacedFlags = Omit<PeerFlags, 'port'> & { listen: string[] };

export const peerCommand = new Command('peer')
  .description('start a peer of a run that spans several machines')
  .requiredOption('--run <manifest.json>', 'the manifest that murmur plan has written, the same for all peers')
  .option(
    '--listen <multiaddr>',
    'address to listen on, such as /ip4/0.0.0.0/tcp/4001 (repeatable); where a launcher has started the peers, it tells this, --join and --shard',
    collectAddresses('--listen'),
  )
  .option('--port <n>', `first port of each host where --listen is left out; ${FIRST_PORT} where left out`, parsePort)
  .option(
    '--announce <multiaddr>',
    'address that others dial, where it is not the one that this peer listens on (repeatable)',
    collectAddresses('--announce'),
  )
  .option('--join <multiaddr>', 'address of any other peer of the run (repeatable)', collectAddresses('--join'))
  .option('--key <file>', 'the key that murmur plan --key has made, the same for all peers; or MURMUR_KEY holds it')
  .option('--allow <file>', 'names of the peers that may take part, one a line; whoever has the key where left out')
  .option(
    '--shard <k>',
    'part of the training data for this peer, counted from 0; peers agree on one where left out; given several times, it starts a peer for each',
    collectShards,
  )
  .option(
    '--threads <n>',
    'the most that compute; left out, this process takes its share of the processors',
    parseThreads,
  )
  .option(
    '--local-rank <k>',
    "index of this process among those on its host, which selects its GPU; defaults to the launcher's local rank",
    parseLocalRank,
  )
  .option('--data <folder>', "folder with the data set's files on this machine")
  .option('--backend <name>', backendHelp, parseBackend)
  .option('--state <folder>', 'folder for the key and the checkpoints with which a peer comes back after a crash')
  .option('--checkpoint-seconds <s>', 'time between two checkpoints; 15 where left out', parseCheckpointSeconds)
  .option(
    '--log-bytes <n>',
    'memory for updates that others may still need; 16 times the model where left out',
    parseLogBytes,
  )
  .option('--replicas <folder>', 'folder for the trained network, written as <shard>.mur')
  .option('--metrics <port>', 'serve metrics for Prometheus there, under /metrics', parseMetricsPort)
  .option('--json', 'print events as JSON, one a line')
  .addHelpText(
    'after',
    `
The same command serves every machine. Slurm, torchrun and MPI tell each peer its place:
  srun murmur peer --run manifest.json --replicas replicas
Without them, whoever answers at one of the addresses is joined:
  murmur peer --run manifest.json --listen /ip4/0.0.0.0/tcp/4001 --join /dns4/node0/tcp/4001 --replicas replicas`,
  )
  .action(async (flags: PeerFlags) => {
    // Before anything that takes time: a runner may be gone by the end of it.
    const { signal, release } = stopWhenTold();
    try {
      const reached = await peer(flags, signal);
      // Whatever may still be open in it.
      process.exit(reached ? exitStatus.reached : exitStatus.notReached);
    } finally {
      release();
    }
  });

/** Runs to the end and tells whether the swarm reached its target, as every peer of this process saw it. */
async function peer(given: PeerFlags, signal: AbortSignal): Promise<boolean> {
  const read = await readManifest(given.run);
  const flags = placed(given, read);
  const manifest = here(read, flags);
  const key = await givenKey(flags.key);
  const shards = flags.shard ?? [null];
  if (flags.checkpointSeconds !== undefined && flags.state === undefined) {
    const problem = 'there is nowhere to keep a checkpoint';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--checkpoint-seconds', problem, hint: 'give --state too' });
  }
  checkShards(flags, manifest);
  const reached = new Set<PeerName>();
  const sinks = await peerSinks(manifest, { json: flags.json === true, metricsPort: flags.metrics ?? null });
  const emit = (event: PeerEvent) => {
    if (event.type === 'converged') reached.add(event.peer);
    sinks.event(event);
  };
  await showDownloads(process.stderr, (onProgress) => fillDataCache(manifest.data, onProgress, signal));
  if (signal.aborted) return false;
  assignGpu(flags.localRank ?? localPlace(process.env).localRank);
  // Only a peer needs the network and TensorFlow.js; other commands start without them.
  const { runPeers } = await import('../peer/trainer/run-peers.ts');
  try {
    await runPeers({
      manifest,
      listen: flags.listen,
      announce: flags.announce ?? [],
      join: flags.join ?? [],
      key,
      allowed: flags.allow === undefined ? null : await allowedPeers(flags.allow),
      shards,
      threads: flags.threads ?? threadsOfProcess(process.env),
      state: flags.state ?? null,
      replicas: flags.replicas ?? null,
      checkpointSeconds: flags.checkpointSeconds,
      logBytes: flags.logBytes,
      emit,
      signal,
    });
  } finally {
    await sinks.end();
  }
  return reached.size === shards.length;
}

/** Where a launcher has started the peers, it tells what was left out. Throws CONFIG_INVALID. */
function placed({ listen, port = FIRST_PORT, ...flags }: PeerFlags, manifest: Manifest): PlacedFlags {
  if (listen !== undefined) return { ...flags, listen };
  const { rank, size, localRank, firstHost } = launchedPlace(process.env);
  if (flags.shard === undefined && size !== null && size !== manifest.peers) {
    const problem = `${size} peers are started for a run of ${manifest.peers}`;
    const hint = `start ${manifest.peers}, or plan the run with --peers ${size}`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--run', problem, hint });
  }
  return {
    shard: [rank],
    join: [hostAddress(firstHost, port)],
    ...flags,
    listen: [`/ip4/0.0.0.0/tcp/${port + localRank}`],
  };
}

/** The manifest with what is this machine's own affair. Throws CONFIG_INVALID. */
function here(manifest: Manifest, { data: path, backend }: PlacedFlags): Manifest {
  if (path !== undefined && dataSourceOf(manifest.data.kind).files === null) {
    const problem = `the run learns generated ${manifest.data.kind}, which have no files`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--data', problem, hint: 'leave it out' });
  }
  const data = { ...manifest.data, path: path === undefined ? manifest.data.path : resolve(path) };
  return { ...manifest, data, backend: backend ?? manifest.backend };
}

/** Throws CONFIG_INVALID where they are not the run's, or what belongs to one peer was given to several. */
function checkShards({ shard: shards = [], state, announce }: PlacedFlags, manifest: Manifest): void {
  const unknown = shards.find((shard) => shard >= manifest.peers);
  if (unknown !== undefined) {
    const problem = `the run has shards 0 to ${manifest.peers - 1}, got ${unknown}`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--shard', problem, hint: 'give one of these' });
  }
  const single = state !== undefined ? '--state' : announce !== undefined ? '--announce' : null;
  if (shards.length > 1 && single !== null) {
    const problem = 'is of one peer, and this process is to have several';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: single, problem, hint: 'start a process for each shard' });
  }
}
