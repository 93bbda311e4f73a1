import { randomBytes } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { access, constants, mkdir } from 'node:fs/promises';
import type { Network } from '../../protocols/network.ts';
import { isOpen } from '../../protocols/transports/libp2p/own-addresses.ts';
import { sharedReader } from '../../protocols/updates/shared-reader.ts';
import type { UpdateReader } from '../../protocols/updates/update-reader.ts';
import type { Manifest } from '../../src/manifest.ts';
import { Identity } from '../../src/sum/identity.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { nodeDisk } from '../../src/support/disk.ts';
import { isFailure, MurmurError } from '../../src/support/errors.ts';
import { linkedAbort } from '../../src/support/linked-abort.ts';
import { systemClock } from '../../src/support/system-clock.ts';
import { StateFolder } from '../checkpoint/state-folder.ts';
import type { MemoryUse, PeerEvent } from '../events/events.ts';
import { dataCacheFolder } from '../machine/cache-folder.ts';
import { setTensorFlowEnvironment, tensorflowFolder } from '../machine/tensorflow-home.ts';
import { OwnShard } from '../membership/shard-assignment.ts';
import { Peer } from '../peer.ts';
import { swarmConfigOf } from './swarm-config-of.ts';
import { ReplicaThreads } from './threads/replica-threads.ts';

export interface PeersOptions {
  readonly manifest: Manifest;
  /** Multiaddrs that the first peer binds; port 0 takes any free one, as the others do. */
  readonly listen: readonly string[];
  /** Multiaddrs by which others reach the peer, where they are not those it binds; else none. */
  readonly announce: readonly string[];
  /** Multiaddrs of peers in the run; none for its first peer, which the others of its process join. */
  readonly join: readonly string[];
  /** The run's key, without which nobody is talked to; null lets in whoever comes. */
  readonly key: Uint8Array | null;
  /** Names of peers that may take part; null: whoever has the key. */
  readonly allowed: ReadonlySet<PeerName> | null;
  /**
   * One for each peer of this process: which shard to train on; null agrees on one with the others.
   */
  readonly shards: readonly (number | null)[];
  /** That compute, in all. */
  readonly threads: number;
  /** The folder with the key and the checkpoint of a process' only peer; null for peers that leave nothing behind. */
  readonly state: string | null;
  /** The folder for the replicas that the peers ship, `<shard>.mur`; null keeps none. */
  readonly replicas: string | null;
  /** Left out, every `DEFAULT_CHECKPOINT_SECONDS`. */
  readonly checkpointSeconds?: number | undefined;
  /** Memory of each peer for updates that others may still need; left out, `defaultLogBytes`. */
  readonly logBytes?: number | undefined;
  readonly emit: (event: PeerEvent) => void;
  readonly signal: AbortSignal;
}

/**
 * The real peers of a process: TCP, the system's clock, and a few threads for the replicas of all. An error in one of them
 * ends all, except for divergence, which ends only that peer. Throws what `Peer.run` throws, and STATE_UNUSABLE.
 */
export async function runPeers(options: PeersOptions): Promise<void> {
  if (options.replicas !== null) await prepareFolder(options.replicas);
  setTensorFlowEnvironment();
  const folders = { cacheFolder: dataCacheFolder(), tensorflowFolder: tensorflowFolder() };
  const { manifest, replicas: shippedFolder } = options;
  const peers = options.shards.length;
  const count = Math.min(peers, options.threads);
  const kernelThreads = Math.floor(options.threads / count);
  const threads = new ReplicaThreads(
    { manifest, isShared: peers > 1, kernelThreads, shippedFolder, ...folders },
    count,
  );
  threads.load();
  const state = options.state === null ? null : await StateFolder.open(nodeDisk, options.state);
  try {
    await runAll(options, threads, state);
  } finally {
    await threads.stop();
    await state?.close();
  }
}

/** In one process, that may all join at a time. */
const FEW_PEERS = 4;

/** Before the run, not after it. */
async function prepareFolder(folder: string): Promise<void> {
  try {
    await mkdir(folder, { recursive: true });
    await access(folder, constants.W_OK);
  } catch (error) {
    const problem = `cannot write to ${folder} (${(error as NodeJS.ErrnoException).code})`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--replicas', problem, hint: 'give a folder to write to' });
  }
}

async function runAll(options: PeersOptions, threads: ReplicaThreads, state: StateFolder | null): Promise<void> {
  const stop = linkedAbort(options.signal);
  const { signal } = stop;
  // Each peer waits for it at several places; Node warns from eleven on.
  setMaxListeners(0, signal);
  const reader = options.shards.length > 1 ? sharedReader(swarmConfigOf(options.manifest)) : null;
  const first: Surroundings = { threads, reader, state, memory: memoryOfProcess };
  const runs: Promise<void>[] = [];
  let { join } = options;
  // Of many each waits for the one before: handshakes are work, and many at a time only make all of them late.
  const awaited = options.shards.length > FEW_PEERS ? 'ready' : 'listening';
  for (const shard of options.shards) {
    if (signal.aborted) break;
    const isFirst = runs.length === 0;
    await new Promise<void>((ready) => {
      const emit = (event: PeerEvent) => {
        options.emit(event);
        // The next one joins this one, not the peer that all other processes join: it has as many handshakes to do.
        if (event.type === 'listening') {
          join = [...event.addresses, ...options.join];
          if (options.key === null && isFirst && event.addresses.some(isOpen)) options.emit(openDoor(event));
        }
        if (event.type === awaited) ready();
      };
      const surroundings = isFirst ? first : { ...first, state: null, memory: null };
      const listen = isFirst ? options.listen : options.listen.map(onAnyPort);
      const run = runPeer({ ...options, listen, join, signal, emit }, shard, surroundings);
      runs.push(run.finally(ready));
      run.catch((error) => isFailure(error, 'TRAINING_DIVERGED') || stop.abort());
    });
  }
  const failed = (await Promise.allSettled(runs)).find((end) => end.status === 'rejected');
  stop.abort();
  if (failed !== undefined) throw failed.reason;
}

function openDoor({ atMs, peer }: PeerEvent): PeerEvent {
  const hint = 'murmur plan --key FILE makes one, and every peer takes it with --key FILE';
  const message = `listens without a key: whoever reaches its port can take part; ${hint}`;
  return { atMs, peer, type: 'warning', code: 'NO_KEY', message };
}

/** The first peer of a process has the port that was asked for. */
function onAnyPort(address: string): string {
  return address.replace(/\/tcp\/\d+/, '/tcp/0');
}

interface Surroundings {
  readonly threads: ReplicaThreads;
  /** Null where there is one peer. */
  readonly reader: UpdateReader | null;
  readonly state: StateFolder | null;
  /** Null for all but the first peer of a process, whose memory is told once. */
  readonly memory: (() => MemoryUse) | null;
}

async function runPeer(
  options: PeersOptions,
  wanted: number | null,
  { threads, reader, state, memory }: Surroundings,
): Promise<void> {
  const { manifest, join, emit, signal, logBytes, checkpointSeconds } = options;
  const network = await createNetwork(options, state);
  const shard = new OwnShard(wanted);
  const identity = new Identity(network.self, () => randomBytes(8).readBigUInt64BE());
  const replica = threads.host({ shard, origin: identity.origin });
  const components = { network, clock: systemClock, replica };
  const peer = new Peer(
    {
      ...components,
      ...(reader && { reader }),
      ...(memory && { memory }),
      ...(state && { checkpoints: state.checkpoints }),
    },
    { config: swarmConfigOf(manifest), shard, identity, join, emit, signal, logBytes, checkpointSeconds },
  );
  await peer.run();
}

/** With the key from the state folder, so that the peer comes back under its name. */
async function createNetwork(
  { listen, announce, key: sharedKey, allowed }: PeersOptions,
  state: StateFolder | null,
): Promise<Network> {
  // These take a while to load, and the thread of the replicas has begun to load what it needs.
  const { createLibp2pNetwork } = await import('../../protocols/transports/libp2p/network.ts');
  const { identityKey } = await import('../../protocols/transports/libp2p/identity-key.ts');
  const init = { listen, announce, sharedKey, allowed };
  if (state === null) return createLibp2pNetwork(init);
  return createLibp2pNetwork({ ...init, privateKey: await state.key(identityKey) });
}

/** Replica threads have heaps of their own, which only newer versions of Node tell; they count in what is resident. */
function memoryOfProcess(): MemoryUse {
  const { rss, heapUsed, external } = process.memoryUsage();
  return { rssBytes: rss, heapUsedBytes: heapUsed, externalBytes: external };
}
