import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import type { SavedRun } from '../../peer/checkpoint/checkpoint.ts';
import { StateFolder } from '../../peer/checkpoint/state-folder.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { HostedLearner } from '../../peer/learner/hosted-learner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { exchangeConfigOf } from '../../peer/strategies/exchange-settings.ts';
import { serveRunFiles } from '../../protocols/run-files/run-files.ts';
import { LAN } from '../../protocols/transports/libp2p/host-port.ts';
import type { ProbingNetwork } from '../../protocols/transports/libp2p/network.ts';
import { sharedReader } from '../../protocols/updates/shared-reader.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import { unlessKeysDiffer } from '../../runner/keys/key-watch.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { type MemoryUse, memoryOfProcess } from '../../src/system/process-memory.ts';
import { arePeersStarting, isSupervised } from '../../src/system/supervision.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { yieldWhenDue } from '../../src/system/yield-when-due.ts';
import { requireHostMemory } from '../compute/memory-needs.ts';
import { readTrainableStart } from '../learner/start-values.ts';
import { swarmConfigOf } from '../learner/swarm-config-of.ts';
import { LearnerThreads } from '../learner/threads/learner-threads.ts';
import { whileOpening } from '../machine/large-data.ts';
import { tensorflowFolder } from '../machine/tensorflow-home.ts';
import type { Manifest } from '../manifest.ts';
import { upgradeSavedRun } from '../upgrade-manifest.ts';
import { ModelOutput, prepareModelFolder } from './model-output.ts';
import { readRunFile } from './run-files.ts';
import { stateFoldersOf } from './state-folders.ts';

export interface PeersOptions {
  readonly manifest: Manifest;
  /** See `LearnerThreadInit`. */
  readonly isDataPlanned?: boolean | undefined;
  /** Multiaddrs that the first peer listens on. Port 0 picks a free port. The other peers always use free ports. */
  readonly listen: readonly string[];
  /** Public multiaddrs to advertise if they differ from the listening addresses. Otherwise empty. */
  readonly announce: readonly string[];
  /**
   * Multiaddrs of peers to join, or `LAN`. Empty to start a new run, in which case later peers of this process join the first.
   */
  readonly join: readonly string[];
  /** See `HelloOptions`. */
  readonly job?: string | undefined;
  /** Multiaddrs of relays. */
  readonly relays?: readonly string[];
  /** The run's pre-shared key, which every peer must have. */
  readonly key: Uint8Array;
  /** Allowlist of peer names. If null, any peer with the key may join. */
  readonly allowed: ReadonlySet<PeerName> | null;
  /** The shard of each peer in this process. A null entry is negotiated with the other peers. */
  readonly shards: readonly (number | null)[];
  /** Total number of compute threads. */
  readonly threads: number;
  /** Directory for the key and checkpoint. Several peers each use the subfolder `<shard>`. If null, no state is saved. */
  readonly state: string | null;
  /** Directory for the model files, named `<shard>.mur`. If null, no model is saved. */
  readonly replicas: string | null;
  /** Seconds between checkpoints. Defaults to `DEFAULT_CHECKPOINT_SECONDS`. */
  readonly checkpointSeconds?: number | undefined;
  /** Size limit of each peer's update log. Defaults to `defaultLogBytes`. */
  readonly logBytes?: number | undefined;
  readonly emit: (event: PeerEvent) => void;
  readonly signal: AbortSignal;
}

/**
 * Runs this process's peers over TCP, with their learners in a shared pool of worker threads. An error in one peer
 * stops all of them, except that divergence or a failed save stops only the affected peer. Throws STATE_UNUSABLE and any error from
 * `Peer.run`.
 */
export async function runPeers(options: PeersOptions): Promise<void> {
  requireHostMemory(options.manifest, options.shards.length);
  if (options.replicas !== null) await prepareModelFolder(options.replicas);
  const folders = { cacheFolder: dataCacheFolder(), tensorflowFolder: tensorflowFolder() };
  const { manifest, isDataPlanned } = options;
  const stateFolders = stateFoldersOf(options.state, options.shards);
  const peers = options.shards.length;
  const count = Math.min(peers, options.threads);
  const kernelThreads = Math.floor(options.threads / count);
  // The first peer reports the warnings of the threads.
  let first: PeerName | undefined;
  const emit = (event: PeerEvent) => {
    first ??= event.peer;
    options.emit(event);
  };
  const init = {
    manifest,
    isDataPlanned,
    isShared: peers > 1,
    kernelThreads,
    ...folders,
    stateFolder: stateFolders[0],
  };
  const threads = new LearnerThreads(init, count, (warning) =>
    emit({ atMs: systemClock.nowMs(), peer: first!, type: 'warning', ...warning }),
  );
  void whileOpening(manifest.data, () => threads.load());
  const states: StateFolder[] = [];
  try {
    for (const folder of stateFolders) {
      states.push(await StateFolder.open(nodeDisk, folder));
      await prepareState(states.at(-1)!, manifest);
    }
    await runAll({ ...options, emit }, threads, states);
  } finally {
    await threads.stop();
    for (const state of states) await state.close();
  }
}

/** Writes the key before any peer starts, because a later failure would stop the peers that already train. */
async function prepareState(state: StateFolder, manifest: Manifest): Promise<void> {
  const { identityKey } = await import('../../protocols/transports/libp2p/identity-key.ts');
  await state.requireSpace(swarmConfigOf(manifest).layout.size);
  await state.key(identityKey);
}

/** Up to this many peers in one process may join concurrently. */
const MAX_CONCURRENT_JOINS = 4;

async function runAll(options: PeersOptions, threads: LearnerThreads, states: readonly StateFolder[]): Promise<void> {
  const stop = linkedAbort(options.signal);
  const { signal } = stop;
  // Each peer adds several listeners, and Node warns about more than ten.
  setMaxListeners(0, signal);
  const reader = options.shards.length > 1 ? sharedReader(swarmConfigOf(options.manifest)) : null;
  const start = await readTrainableStart(options.manifest);
  const runs: Promise<void>[] = [];
  let { join } = options;
  // With many peers, join one at a time, because concurrent handshakes compete for the CPU and all finish late.
  const awaited = options.shards.length > MAX_CONCURRENT_JOINS ? 'ready' : 'listening';
  for (const shard of options.shards) {
    if (signal.aborted) break;
    const isFirst = runs.length === 0;
    await new Promise<void>((ready) => {
      const emit = (event: PeerEvent) => {
        options.emit(event);
        // The next peer joins this one first, to take handshakes off the bootstrap peer that other processes use.
        if (event.type === 'listening') join = [...event.addresses, ...options.join];
        if (event.type === awaited) ready();
      };
      const state = states[runs.length] ?? null;
      const resources = { threads, start, reader, state, memory: isFirst ? memoryOfProcess : null };
      const listen = isFirst ? options.listen : options.listen.map(onAnyPort);
      const run = runPeer({ ...options, listen, join, signal, emit }, shard, resources);
      runs.push(run.finally(ready));
      run.catch((error) => isFailure(error, 'TRAINING_DIVERGED') || isFailure(error, 'SAVE_FAILED') || stop.abort());
    });
  }
  const failed = (await Promise.allSettled(runs)).find((end) => end.status === 'rejected');
  stop.abort();
  if (failed !== undefined) throw failed.reason;
}

/** Replaces the TCP port with 0. Only the first peer of a process gets the requested port. */
function onAnyPort(address: string): string {
  return address.replace(/\/tcp\/\d+/, '/tcp/0');
}

interface ProcessResources {
  readonly threads: LearnerThreads;
  /** The initial shared sum. */
  readonly start: Int32Array;
  /** Decodes each update once for all peers in the process. Null if there is only one peer. */
  readonly reader: UpdateReader | null;
  readonly state: StateFolder | null;
  /** Reports the memory use of the process. Null for all but the first peer, so that it is counted once. */
  readonly memory: (() => MemoryUse) | null;
}

async function runPeer(options: PeersOptions, wanted: number | null, resources: ProcessResources): Promise<void> {
  const { threads, start, reader, state, memory } = resources;
  const { manifest, replicas, join, job, signal, logBytes, checkpointSeconds } = options;
  let isResumed = false;
  const emit = (event: PeerEvent) => {
    isResumed ||= event.type === 'restored';
    options.emit(event);
  };
  const network = await createNetwork(options, state);
  const warn: Warn = (code, message) =>
    emit({ atMs: systemClock.nowMs(), peer: network.self, type: 'warning', code, message });
  serveRunFiles({ network, clock: systemClock }, (file) => readRunFile(manifest, file, warn));
  const shard = new OwnShard(wanted);
  const identity = new Identity(network.self, () => randomBytes(8).readBigUInt64BE());
  const config = swarmConfigOf(manifest);
  const clock = systemClock;
  let output = null as ModelOutput | null;
  const learner = new HostedLearner(
    {
      ...threads.add(shard),
      clock,
      reader: reader ?? undefined,
      pause: yieldWhenDue,
      ...(replicas !== null && {
        reserveModel: (bitsPerWeight) => {
          output = new ModelOutput(replicas, shard.number, options.state);
          return output.reserve(config.totalParameters, bitsPerWeight);
        },
        storeModel: (bytes) => output!.write(bytes, isResumed ? null : warn),
      }),
    },
    { config, start, origin: identity.origin },
  );
  const optional = { ...(memory && { memory }), ...(state && { checkpoints: state.checkpoints }) };
  // A supervisor gives all its peers one key.
  const probed = isSupervised() ? [] : [...join, ...(options.relays ?? [])];
  const watchJoin = (joining: Promise<void>) => unlessKeysDiffer(network, probed, warn, joining);
  const upgradeRun = (saved: SavedRun) => upgradeSavedRun(saved, options.manifest);
  const peer = new Peer(
    { network, clock, learner, arePeersStarting, watchJoin, ...optional },
    { config, shard, identity, join, job, emit, signal, logBytes, checkpointSeconds, upgradeRun },
  );
  await peer.run().finally(() => output?.release());
}

/** Creates the libp2p network. The private key comes from the state folder, so a restarted peer keeps its name. */
async function createNetwork(
  { manifest, join, listen, announce, relays = [], key: sharedKey, allowed, emit }: PeersOptions,
  state: StateFolder | null,
): Promise<ProbingNetwork> {
  // Imported late, so that libp2p loads in parallel with the learner thread's startup.
  const { createLibp2pNetwork } = await import('../../protocols/transports/libp2p/network.ts');
  const { identityKey } = await import('../../protocols/transports/libp2p/identity-key.ts');
  const network: ProbingNetwork = await createLibp2pNetwork({
    listen,
    announce,
    relays,
    sharedKey,
    allowed,
    lan: join.includes(LAN) ? manifestDigest(manifest) : null,
    budget: exchangeConfigOf(manifest.exchange).budgetBytesPerSecond,
    onWarning: (code, message) =>
      emit({ atMs: systemClock.nowMs(), peer: network.self, type: 'warning', code, message }),
    ...(state && { privateKey: await state.key(identityKey) }),
  });
  return network;
}
