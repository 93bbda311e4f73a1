import type { PeerEvent, PeerReport } from '../peer/events/events.ts';
import type { BackendName } from '../src/config/backends.ts';
import { AbortError } from './errors.ts';

/** The options of `startPeer`. They correspond to the flags of `murmur peer`. */
export interface PeerOptions {
  /**
   * Where to listen, as `host:port` or a multiaddr. Port 0 picks a free port, which is the default with `join` or `relay`.
   * Under Slurm, torchrun, MPI or Kubernetes, the launcher's variables determine `listen`, `join` and `shards`.
   */
  readonly listen?: readonly string[] | undefined;
  /** The first port on each host under a launcher. The default is 4001. */
  readonly port?: number | undefined;
  /** The addresses that other peers should dial, if they differ from `listen`. */
  readonly announce?: readonly string[] | undefined;
  /** The addresses of any other peers in the run, or `lan` to find them on the local network. */
  readonly join?: readonly string[] | undefined;
  /** The addresses of relays, for peers that cannot reach each other. */
  readonly relay?: readonly string[] | undefined;
  /** The key file that `plan` wrote. The default is the key in `MURMUR_KEY`, or else the user's key. */
  readonly key?: string | undefined;
  /** A file that lists the allowed peer IDs, one per line. By default, any peer with the key may join. */
  readonly allow?: string | undefined;
  /** The data shards to train on, counted from 0, with one peer per shard. By default, one peer picks a free shard. */
  readonly shards?: readonly number[] | undefined;
  /** The maximum number of compute threads. The default is this process's share of the CPU cores. */
  readonly threads?: number | undefined;
  /** This process's index on its host, which selects its GPU by setting `CUDA_VISIBLE_DEVICES`. */
  readonly localRank?: number | undefined;
  /** The path of the data set on this machine. */
  readonly data?: string | undefined;
  /** The script that defines the run's own methods. By default, they are read from the file beside the manifest. */
  readonly scenario?: string | undefined;
  /** The compute backend. The default is the fastest available. */
  readonly backend?: BackendName | undefined;
  /** The folder for the peer's identity and checkpoints, from which it resumes after a crash. */
  readonly state?: string | undefined;
  /** The number of seconds between checkpoints. The default is 15. */
  readonly checkpointSeconds?: number | undefined;
  /** The memory limit of the update log, in bytes. The default is 16 times the model size. */
  readonly logBytes?: number | undefined;
  /** The folder in which the trained model is saved as `<shard>.mur`. By default it is not saved. */
  readonly models?: string | undefined;
  /** Called with every event. If it throws, the peer stops and `finished` rejects with the error. */
  readonly onEvent?: ((event: PeerEvent) => void) | undefined;
  /** Aborting this signal has the same effect as `stop()`. */
  readonly signal?: AbortSignal | undefined;
}

/** How the peers of one `startPeer` call ended. */
export interface PeerResult {
  /** Whether all of them saw the swarm reach its target. False if it has none. */
  readonly converged: boolean;
  /** Each peer's final report, with its scores and the path of its model file. */
  readonly reports: readonly PeerReport[];
}

/** A peer that is running in this process. */
export interface RunningPeer {
  /** The multiaddresses that other peers can pass as `join`. */
  readonly addresses: readonly string[];
  /** Resolves when the peer has stopped, and rejects with a `MurmurError` if it failed. */
  readonly finished: Promise<PeerResult>;
  /** Leaves the swarm gracefully, saves the model, and returns `finished`. */
  stop(): Promise<PeerResult>;
}

/**
 * Starts a peer in this process from a manifest that `plan` wrote, as `murmur peer` does. Resolves once the peer is
 * listening. Training runs in worker threads.
 *
 * @throws MurmurError if the manifest or the options are invalid, or the address is unavailable
 * @throws AbortError if `signal` is aborted before the peer is listening
 */
export async function startPeer(manifestFile: string, options: PeerOptions = {}): Promise<RunningPeer> {
  const { guardCallback } = await import('./support.ts');
  const { checkOptions, checkString } = await import('./options.ts');
  const { preparePeers } = await import('../trainer/run/prepare-peers.ts');
  checkString('manifestFile', manifestFile, 'pass the path of the manifest that plan() wrote');
  checkOptions('startPeer', options);
  const peers = await preparePeers(manifestFile, options);
  const events = guardCallback(options.onEvent, options.signal);
  const listening = Promise.withResolvers<readonly string[]>();
  const emit = (event: PeerEvent) => {
    if (event.type === 'listening') listening.resolve(event.addresses);
    events.call(event);
  };
  const finished = peers.run({ emit, signal: events.signal, progress: { write: () => {} } }).finally(() => {
    events.stop();
    events.rethrow();
  });
  // The race also marks `finished` as handled, so a later failure cannot crash a caller that has not awaited it yet.
  const addresses = await Promise.race([listening.promise, finished.then(() => null)]);
  if (addresses === null) throw new AbortError(options.signal?.reason);
  return {
    addresses,
    finished,
    stop() {
      events.stop();
      return finished;
    },
  };
}
