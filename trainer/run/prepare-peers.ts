import { resolve, sep } from 'node:path';
import type { PeerEvent, PeerReport } from '../../peer/events/events.ts';
import { hostAddress, LAN, toJoinAddress, toMultiaddr } from '../../protocols/transports/libp2p/host-port.ts';
import { allowedPeers } from '../../runner/keys/allowed-peers.ts';
import { readRunKey } from '../../runner/keys/run-key.ts';
import { showDownloads } from '../../runner/local/download-bar.ts';
import { onAllInterfaces } from '../../runner/local/interfaces.ts';
import type { JobAddresses } from '../../runner/local/job-placement.ts';
import { claimJobPort, jobAddresses, stateOfRank } from '../../runner/local/job-placement.ts';
import {
  FIRST_PORT,
  launchedPlace,
  launchedRanks,
  localPlace,
  threadsOfProcess,
} from '../../runner/local/launcher-environment.ts';
import type { ProgressOutput } from '../../runner/local/progress-output.ts';
import type { BackendName } from '../../src/config/backends.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import { configError } from '../../src/support/errors.ts';
import { dataSourceOf } from '../data/data-sources.ts';
import { refuseEmptyPath } from '../data/refuse-empty-path.ts';
import { pathsOfShard } from '../learner/run-data.ts';
import { withStoredValidation } from '../learner/stored-data.ts';
import { fillDataCache } from '../machine/data-cache.ts';
import { setTensorFlowEnvironment } from '../machine/tensorflow-home.ts';
import type { Manifest } from '../manifest.ts';
import { readRunnableManifest } from './methods-file.ts';
import { stateFoldersOf } from './state-folders.ts';

/** The settings of one peer process. `PeerOptions` in api/peer.ts documents them. */
export interface PeerSettings {
  readonly listen?: readonly string[] | undefined;
  readonly port?: number | undefined;
  readonly announce?: readonly string[] | undefined;
  readonly join?: readonly string[] | undefined;
  readonly relay?: readonly string[] | undefined;
  readonly key?: string | undefined;
  readonly allow?: string | undefined;
  readonly shards?: readonly number[] | undefined;
  readonly threads?: number | undefined;
  readonly localRank?: number | undefined;
  readonly localSize?: number | undefined;
  readonly data?: string | undefined;
  /** See `LearnerThreadInit`. */
  readonly isDataPlanned?: boolean | undefined;
  readonly scenario?: string | undefined;
  readonly backend?: BackendName | undefined;
  readonly state?: string | undefined;
  readonly checkpointSeconds?: number | undefined;
  readonly logBytes?: number | undefined;
  readonly models?: string | undefined;
}

type PlacedSettings = PeerSettings & Pick<JobAddresses, 'job' | 'jobPorts'> & { readonly listen: readonly string[] };

interface PeerComponents {
  readonly emit: (event: PeerEvent) => void;
  readonly signal: AbortSignal;
  /** Receives the progress bars of data set downloads. */
  readonly progress: ProgressOutput;
}

export interface PreparedPeers {
  readonly manifest: Manifest;
  /** The state folder, which under a launcher is a subfolder of the given one. */
  readonly state: string | undefined;
  /**
   * Trains until the run ends. `converged` is true if every peer in this process saw the target being reached.
   *
   * @param models Replaces that setting.
   */
  run(components: PeerComponents, models?: string): Promise<{ converged: boolean; reports: PeerReport[] }>;
}

/** Reads the manifest and key, and validates the settings for this process's peers. Throws CONFIG_INVALID. */
export async function preparePeers(manifestFile: string, given: PeerSettings): Promise<PreparedPeers> {
  const planned = await readRunnableManifest(manifestFile, given.scenario);
  const { path, paths = path === null ? [] : [path] } = planned.data;
  const isDataPlanned = paths.some((each) =>
    `${resolve(given.data ?? each)}${sep}`.startsWith(`${resolve(each)}${sep}`),
  );
  return prepareRun(planned, await readRunKey(given.key), { ...given, isDataPlanned });
}

/** Like `preparePeers`, for a manifest and a key that are already known. */
export async function prepareRun(planned: Manifest, key: Uint8Array, given: PeerSettings): Promise<PreparedPeers> {
  const placed = withLauncherDefaults(given, planned);
  const settings = { ...placed, ...(await claimJobPort(placed)) };
  const states = stateFoldersOf(settings.state ?? null, settings.shards ?? [null]);
  const manifest = await withStoredValidation(withLocalOverrides(planned, settings), states);
  if (settings.checkpointSeconds !== undefined && settings.state === undefined) {
    throw configError('--checkpoint-seconds', 'checkpoints need a folder', 'also pass --state');
  }
  checkShards(settings, manifest);
  return {
    manifest,
    state: settings.state,
    run: (components, models = settings.models) => run(components, manifest, { ...settings, models }, key),
  };
}

async function run(
  { emit, signal, progress }: PeerComponents,
  manifest: Manifest,
  settings: PlacedSettings,
  key: Uint8Array,
): ReturnType<PreparedPeers['run']> {
  await showDownloads(progress, (onProgress) => fillDataCache(manifest.data, onProgress, signal));
  if (signal.aborted) return { converged: false, reports: [] };
  const local = localPlace(process.env);
  setTensorFlowEnvironment(settings.localRank ?? local.localRank, settings.localSize ?? local.localSize ?? 1);
  // Imported lazily, because libp2p and TensorFlow.js are slow to load.
  const { runPeers } = await import('./run-peers.ts');
  const shards = settings.shards ?? [null];
  const converged = new Set<PeerName>();
  const reports: PeerReport[] = [];
  const multiaddrsOf = (field: 'listen' | 'announce' | 'relay') =>
    (settings[field] ?? []).map((address) => toMultiaddr(address, `--${field}`));
  await runPeers({
    manifest,
    isDataPlanned: settings.isDataPlanned,
    listen: multiaddrsOf('listen'),
    announce: multiaddrsOf('announce'),
    // A swarm of one has nobody to find.
    join: (settings.join ?? [])
      .map((address) => toJoinAddress(address, '--join'))
      .filter((address) => address !== LAN || manifest.peers > 1),
    job: settings.job,
    relays: multiaddrsOf('relay'),
    key,
    allowed: settings.allow === undefined ? null : await allowedPeers(settings.allow),
    shards,
    threads: settings.threads ?? threadsOfProcess(process.env),
    state: settings.state ?? null,
    replicas: settings.models ?? null,
    checkpointSeconds: settings.checkpointSeconds,
    logBytes: settings.logBytes,
    emit: (event) => {
      if (event.type === 'converged') converged.add(event.peer);
      if (event.type === 'finished') reports.push(event.report);
      emit(event);
    },
    signal,
  });
  return { converged: converged.size === shards.length, reports };
}

/**
 * If `listen` is omitted, derives the addresses and the shard from the launcher's environment. Throws CONFIG_INVALID.
 */
function withLauncherDefaults(settings: PeerSettings, manifest: Manifest): PlacedSettings {
  const { listen, port = FIRST_PORT } = settings;
  if (listen !== undefined) return { ...settings, listen };
  // Peers that meet at a relay were not started by one launcher, even if this one runs inside a job.
  if (settings.relay !== undefined || (settings.join !== undefined && launchedRanks(process.env) === null)) {
    return { ...settings, listen: onAllInterfaces(settings.port ?? 0) };
  }
  const { rank, size, localRank, firstHost } = launchedPlace(process.env);
  if (settings.shards === undefined && size !== null && size !== manifest.peers) {
    const problem = `the launcher started ${size} peers, but the manifest is for ${manifest.peers}`;
    throw configError('--run', problem, `start ${manifest.peers}, or plan the run with --peers ${size}`);
  }
  const state = settings.state && (size === 1 ? settings.state : stateOfRank(settings.state, rank));
  const ranked = { ...settings, shards: settings.shards ?? [rank], state };
  const isWholeJob = settings.join === undefined && (settings.shards === undefined || size === manifest.peers);
  if (isWholeJob) return { ...ranked, ...jobAddresses(process.env, settings.port) };
  return {
    ...ranked,
    join: settings.join ?? [hostAddress(firstHost, port)],
    listen: onAllInterfaces(port + localRank),
  };
}

/** Applies this machine's data path and backend to the manifest. Throws CONFIG_INVALID. */
function withLocalOverrides(manifest: Manifest, { data: path, backend, shards }: PeerSettings): Manifest {
  refuseEmptyPath('--data', path);
  if (path !== undefined && dataSourceOf(manifest.data.kind).files === null) {
    const problem = `the ${manifest.data.kind} data set is generated and has no files`;
    throw configError('--data', problem, 'remove this option');
  }
  const { paths, ...data } = manifest.data;
  const local = { ...manifest, backend: backend ?? manifest.backend };
  if (path !== undefined) return { ...local, data: { ...data, path: resolve(path) } };
  if (paths === undefined) return local;
  if (shards?.length !== 1)
    throw configError('--shard', 'each peer of the run has its own data', 'pass one --shard, or --data');
  return { ...local, data: { ...data, paths: pathsOfShard(paths, manifest.peers, shards[0]!) } };
}

/** Throws CONFIG_INVALID if a shard is out of range, or a single-peer setting is combined with several shards. */
function checkShards({ shards = [], announce }: PeerSettings, manifest: Manifest): void {
  const unknown = shards.find((shard) => shard >= manifest.peers);
  if (unknown !== undefined) {
    throw configError(
      '--shard',
      `the run has shards 0 to ${manifest.peers - 1}, got ${unknown}`,
      'choose one in that range',
    );
  }
  if (shards.length > 1 && announce !== undefined) {
    const problem = 'this option cannot be combined with several shards';
    throw configError('--announce', problem, 'start one process per shard');
  }
}
