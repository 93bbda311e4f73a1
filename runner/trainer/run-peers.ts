import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { access, constants, mkdir } from 'node:fs/promises';
import { resolve } from 'node:path';
import { StateFolder } from '../../peer/checkpoint/state-folder.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { HostedLearner, type SavedModel } from '../../peer/learner/hosted-learner.ts';
import { Peer } from '../../peer/learner/peer.ts';
import { OwnShard } from '../../peer/membership/shard-assignment.ts';
import { strategyOf } from '../../peer/strategies/registry.ts';
import { uploadBudgetOf } from '../../peer/strategies/strategy.ts';
import { serveRunFiles } from '../../protocols/run-files/run-files.ts';
import { LAN } from '../../protocols/transports/libp2p/host-port.ts';
import type { ProbingNetwork } from '../../protocols/transports/libp2p/network.ts';
import { sharedReader } from '../../protocols/updates/shared-reader.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import { manifestDigest } from '../../src/config/run-identity.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import type { Warn } from '../../src/support/warnings.ts';
import { dataCacheFolder } from '../../src/system/cache-folder.ts';
import { nodeDisk } from '../../src/system/disk.ts';
import { type MemoryUse, memoryOfProcess } from '../../src/system/process-memory.ts';
import { arePeersStarting, isSupervised } from '../../src/system/supervision.ts';
import { systemClock } from '../../src/system/system-clock.ts';
import { yieldWhenDue } from '../../src/system/yield-when-due.ts';
import { readTrainableStart } from '../../trainer/learner/start-values.ts';
import { swarmConfigOf } from '../../trainer/learner/swarm-config-of.ts';
import { LearnerThreads } from '../../trainer/learner/threads/learner-threads.ts';
import { requireHostMemory } from '../../trainer/machine/memory-needs.ts';
import { tensorflowFolder } from '../../trainer/machine/tensorflow-home.ts';
import type { Manifest } from '../../trainer/manifest.ts';
import { unlessKeysDiffer } from '../keys/key-watch.ts';
import { backUpIfChanged } from '../local/output-files.ts';
import { readRunFile } from './run-files.ts';

export interface PeersOptions {
  readonly manifest: Manifest;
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
  /** Directory for the key and checkpoint, if the process has only one peer. If null, no state is saved. */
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
 * stops all of them, except that divergence stops only the affected peer. Throws STATE_UNUSABLE and any error from
 * `Peer.run`.
 */
export async function runPeers(options: PeersOptions): Promise<void> {
  requireHostMemory(options.manifest, options.shards.length);
  if (options.replicas !== null) await prepareFolder(options.replicas);
  const folders = { cacheFolder: dataCacheFolder(), tensorflowFolder: tensorflowFolder() };
  const { manifest } = options;
  const peers = options.shards.length;
  const count = Math.min(peers, options.threads);
  const kernelThreads = Math.floor(options.threads / count);
  // The first peer reports the warnings of the threads.
  let first: PeerName | undefined;
  const emit = (event: PeerEvent) => {
    first ??= event.peer;
    options.emit(event);
  };
  const init = { manifest, isShared: peers > 1, kernelThreads, ...folders };
  const threads = new LearnerThreads(init, count, (warning) =>
    emit({ atMs: systemClock.nowMs(), peer: first!, type: 'warning', ...warning }),
  );
  threads.load();
  const state = options.state === null ? null : await StateFolder.open(nodeDisk, options.state);
  try {
    await runAll({ ...options, emit }, threads, state);
  } finally {
    await threads.stop();
    await state?.close();
  }
}

/** Up to this many peers in one process may join concurrently. */
const MAX_CONCURRENT_JOINS = 4;

/** Creates the output folder and checks that it is writable, so that a problem is reported before training starts. */
async function prepareFolder(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  } catch (error) {
    const problem = `cannot write to ${folder} (${(error as NodeJS.ErrnoException).code})`;
    const hint = 'choose a writable folder';
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--replicas', problem, hint });
  }
}

async function runAll(options: PeersOptions, threads: LearnerThreads, state: StateFolder | null): Promise<void> {
  const stop = linkedAbort(options.signal);
  const { signal } = stop;
  // Each peer adds several listeners, and Node warns about more than ten.
  setMaxListeners(0, signal);
  const reader = options.shards.length > 1 ? sharedReader(swarmConfigOf(options.manifest)) : null;
  const start = await readTrainableStart(options.manifest);
  const first: ProcessResources = { threads, start, reader, state, memory: memoryOfProcess };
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
      const resources = isFirst ? first : { ...first, state: null, memory: null };
      const listen = isFirst ? options.listen : options.listen.map(onAnyPort);
      const run = runPeer({ ...options, listen, join, signal, emit }, shard, resources);
      runs.push(run.finally(ready));
      run.catch((error) => isFailure(error, 'TRAINING_DIVERGED') || stop.abort());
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
  const learner = new HostedLearner(
    {
      ...threads.add(shard),
      clock,
      reader: reader ?? undefined,
      pause: yieldWhenDue,
      storeModel: (bytes) =>
        storeModel(replicas && resolve(replicas, `${shard.number}.mur`), bytes, isResumed ? null : warn),
    },
    { config, start, origin: identity.origin },
  );
  const optional = { ...(memory && { memory }), ...(state && { checkpoints: state.checkpoints }) };
  // A supervisor gives all its peers one key.
  const probed = isSupervised() ? [] : [...join, ...(options.relays ?? [])];
  const watchJoin = (joining: Promise<void>) => unlessKeysDiffer(network, probed, warn, joining);
  const peer = new Peer(
    { network, clock, learner, arePeersStarting, watchJoin, ...optional },
    { config, shard, identity, join, job, emit, signal, logBytes, checkpointSeconds },
  );
  await peer.run();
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
    budget: uploadBudgetOf(manifest.exchange, strategyOf(manifest.exchange)),
    onWarning: (code, message) =>
      emit({ atMs: systemClock.nowMs(), peer: network.self, type: 'warning', code, message }),
    ...(state && { privateKey: await state.key(identityKey) }),
  });
  return network;
}

/**
 * Writes a model, unless `file` is null. A write error is returned, so that the run's results are not lost.
 *
 * @param warn Null if this peer has resumed, so that the model continues the one in the file.
 */
async function storeModel(file: string | null, bytes: Uint8Array, warn: Warn | null): Promise<SavedModel> {
  const replicaBytes = bytes.length;
  if (file === null) return { file, replicaBytes };
  try {
    // A supervisor has a folder for this run alone.
    const kept = warn === null || isSupervised() ? null : await backUpIfChanged(file, bytes);
    if (kept !== null)
      warn?.('MODEL_KEPT', `this peer has not resumed the run that saved ${file}, so that model is kept as ${kept}`);
    await nodeDisk.replace(file, bytes);
    return { file, replicaBytes };
  } catch (error) {
    if (!isFailure(error)) throw error;
    return { file: null, replicaBytes, problem: `cannot write ${file}` };
  }
}
