import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { isIPv6 } from 'node:net';
import { dirname, join } from 'node:path';
import type { PeerEvent } from '../../peer/events/events.ts';
import { withStoredNames } from '../../src/former-names.ts';
import type { Manifest } from '../../src/manifest.ts';
import type { Clock } from '../../src/support/clock.ts';
import { MurmurError } from '../../src/support/errors.ts';
import { parseEvent } from '../local/event-schema.ts';
import { LineFile } from '../local/line-file.ts';
import { type ReportedRun, reportRun } from '../report-run.ts';
import { LiveView, type ProgressOutput } from '../sinks/live-view.ts';
import { RunMetrics } from '../sinks/run-metrics.ts';
import { splitPort } from './hosts-file.ts';
import { REPLICAS, RemoteFolder } from './remote-folder.ts';
import { type RemoteEnd, RemoteHost, type RemoteProcess } from './remote-host.ts';
import { findNodeBeside, quoted, remotePath } from './shell-words.ts';

export interface LaunchComponents {
  readonly clock: Clock;
  readonly progress: ProgressOutput;
  /** Aborts when the user wants the run to stop. */
  readonly interrupt: AbortSignal;
  /** Reports where models are that the run's folder lacks. It is called even if the launch then fails. */
  readonly warn: (message: string) => void;
}

export interface LaunchInit {
  readonly manifest: Manifest;
  /** What each host gets beside the manifest: by name, among them the key. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  /** The command that reaches a host, and the one that is murmur there. */
  readonly ssh: string;
  readonly murmur: string;
  /** Further arguments of each peer. */
  readonly args: readonly string[];
  /** The data set's folder on each host, or null for the manifest's. A relative path starts at the user's home folder. */
  readonly data: string | null;
  /** The folder of each host in which its peers keep their checkpoints; from the home of the user, where it is no whole path. */
  readonly state: string | null;
  /** The first port of each host. */
  readonly port: number;
  /** How long a host may be silent before it counts as lost. */
  readonly timeoutSeconds: number;
  /** Where the run's folder is made. */
  readonly out: string;
}

export interface LaunchedRun extends ReportedRun {
  /** Whether no peer finished normally, or no model arrived. */
  readonly hasFailed: boolean;
}

export const KEY_FILE = 'swarm.key';
/** In timeouts: how long a peer may print no event once the run is ending, and how long all peers may print none. */
const HUNG_PEER_TIMEOUTS = 2;
const OUTAGE_TIMEOUTS = 3;

/**
 * Starts a peer of a manifest on each of these hosts, shows how they get on, and leaves the folder that `runScenario` would have left.
 * Each model is fetched as soon as its peer ends, however it ends, and stays on its host until the copy is verified.
 * Throws PEER_FAILED where a host cannot be used or a peer ends before anybody trains, and what `reportRun` throws.
 */
export async function launch(components: LaunchComponents, init: LaunchInit): Promise<LaunchedRun> {
  const staging = await createStagingFolder(init.out);
  const launched = new Launch(components, init, staging);
  let keepsStaging = false;
  try {
    await launched.prepare();
    await launched.run();
    const files = init.hosts.map((_, shard) => logOf(staging, shard)).filter((file) => existsSync(file));
    if (files.length === 0) throw nothingStarted(init, components.interrupt);
    const reported = await reportRun(init.manifest, files, init.out);
    await rename(join(staging, REPLICAS), join(dirname(reported.reportFile), REPLICAS));
    return { ...reported, hasFailed: !launched.hasFinishedPeer || !launched.hasModel };
  } catch (error) {
    keepsStaging = launched.hasModel;
    if (keepsStaging) components.warn(`the launch failed; the fetched models are in ${join(staging, REPLICAS)}`);
    throw error;
  } finally {
    await launched.clear();
    if (!keepsStaging) await rm(staging, { recursive: true });
  }
}

/** Holds the logs and models until the run's folder exists. Creating it first finds an unusable `--out` before training. */
async function createStagingFolder(out: string): Promise<string> {
  try {
    await mkdir(out, { recursive: true });
    const staging = await mkdtemp(join(out, 'launch-'));
    await mkdir(join(staging, REPLICAS));
    return staging;
  } catch (error) {
    const problem = `cannot make a folder in ${out} (${(error as NodeJS.ErrnoException).code})`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--out', problem, hint: 'give a writable folder' });
  }
}

function nothingStarted({ hosts }: LaunchInit, interrupt: AbortSignal): MurmurError {
  const problem = interrupt.aborted ? 'was interrupted before it started' : 'ended without printing an event';
  const hint = interrupt.aborted ? 'nothing was trained' : 'check that --murmur names the murmur command';
  return new MurmurError({ code: 'PEER_FAILED', peer: `on ${hosts[0]}`, problem, hint });
}

const logOf = (folder: string, shard: number) => join(folder, `${shard}.jsonl`);

interface RunningPeer {
  readonly host: RemoteHost;
  readonly remote: RemoteProcess;
  secondsSinceEvent: number;
  isReportedSilent: boolean;
  isHung: boolean;
}

class Launch {
  hasModel = false;
  hasFinishedPeer = false;
  readonly #components: LaunchComponents;
  readonly #init: LaunchInit;
  readonly #staging: string;
  readonly #folders = new Map<string, RemoteFolder>();
  readonly #folderName = `murmuration-${randomBytes(6).toString('hex')}`;
  readonly #running = new Set<RunningPeer>();
  readonly #metrics: RunMetrics;
  readonly #view: LiveView;
  readonly #warnings: string[] = [];
  /** The peers that stopped training for the target or a limit, not on request. */
  readonly #endingShards = new Set<number>();
  #trains = false;
  #isStopping = false;
  /** Whether a peer has reached the target or a limit, so that the others are about to end too. */
  #hasRunEnded = false;
  #failure: Error | null = null;

  constructor(components: LaunchComponents, init: LaunchInit, staging: string) {
    const { clock, progress } = components;
    const { manifest } = init;
    this.#components = components;
    this.#init = init;
    this.#staging = staging;
    this.#metrics = new RunMetrics(manifest, manifest.peers);
    this.#view = new LiveView(progress, clock, {
      manifest,
      metrics: this.#metrics,
      startedAtMs: clock.nowMs(),
      time: clock,
    });
  }

  /** Gives every host its folder with all files. */
  async prepare(): Promise<void> {
    const { manifest, hosts, ssh, timeoutSeconds } = this.#init;
    const files = new Map([
      ...this.#init.files,
      ['manifest.json', Buffer.from(JSON.stringify(withStoredNames(manifest)))],
    ]);
    const uploads = [...new Set(hosts)].map(async (name, index) => {
      const host = new RemoteHost(name, ssh, timeoutSeconds);
      // Several names may be of one machine.
      this.#folders.set(name, await RemoteFolder.create(host, `${this.#folderName}-${index}`, files));
    });
    const results = await Promise.allSettled(uploads);
    const [first, ...others] = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
    for (const { message } of others) this.#components.warn(message);
    if (first !== undefined) throw first;
  }

  /** Returns when every peer has ended or is lost, and the models within reach are fetched. */
  async run(): Promise<void> {
    const { interrupt, warn } = this.#components;
    const onInterrupt = () => {
      const folders = `$TMPDIR/${this.#folderName}-*`;
      this.#view.say(`stopping the peers and fetching their models; a second interrupt leaves them in ${folders}`);
      this.#stop();
    };
    interrupt.addEventListener('abort', onInterrupt);
    const watchdog = setInterval(() => this.#checkPeers(), 1_000);
    this.#view.start();
    try {
      // The others are told where it listens: names of hosts may mean nothing to each other.
      const [first, addresses] = await this.#startFirst();
      const join = addresses.flatMap((address) => ['--join', address]);
      const others = this.#init.hosts.slice(1).map((_, index) => this.#runPeer(index + 1, join, () => {}));
      await Promise.all([first, ...others]);
    } finally {
      clearInterval(watchdog);
      interrupt.removeEventListener('abort', onInterrupt);
      this.#view.end();
      for (const warning of this.#warnings) warn(warning);
    }
    if (this.#failure !== null) throw this.#failure;
  }

  /** Removes the hosts' folders, except those that may hold the only copy of a model. */
  async clear(): Promise<void> {
    const remarks = await Promise.all([...this.#folders.values()].map((folder) => folder.remove()));
    for (const remark of remarks) if (remark !== null) this.#components.warn(remark);
  }

  #stop(): void {
    this.#isStopping = true;
    for (const { remote } of this.#running) remote.endInput();
  }

  /** Runs every second. While others train, a silent host keeps its connection, because the outage may pass. */
  #checkPeers(): void {
    const { timeoutSeconds } = this.#init;
    const isEnding = this.#isStopping || this.#hasRunEnded;
    const outageSeconds = OUTAGE_TIMEOUTS * timeoutSeconds;
    const isOutage = this.#trains && [...this.#running].every((peer) => peer.secondsSinceEvent >= outageSeconds);
    for (const peer of this.#running) {
      const { remote, host } = peer;
      const isSilent = remote.silentSeconds >= timeoutSeconds;
      peer.secondsSinceEvent++;
      if (isSilent && (isEnding || isOutage || !this.#trains)) {
        remote.abandon(`no answer for ${remote.silentSeconds} s (--timeout)`);
      } else if ((isEnding || isOutage) && peer.secondsSinceEvent >= HUNG_PEER_TIMEOUTS * timeoutSeconds) {
        peer.isHung = true;
        remote.abandon(`the peer has printed nothing for ${peer.secondsSinceEvent} s (--timeout)`);
      } else if (isSilent !== peer.isReportedSilent) {
        peer.isReportedSilent = isSilent;
        this.#view.say(`${host.name} ${isSilent ? `has not answered for ${timeoutSeconds} s` : 'answers again'}`);
      }
    }
  }

  #startFirst(): Promise<[ended: Promise<void>, addresses: readonly string[]]> {
    return new Promise((resolve) => {
      const ended = this.#runPeer(0, [], (addresses) => resolve([ended, addresses]));
      const onEnd = () => resolve([ended, []]);
      ended.then(onEnd, onEnd);
    });
  }

  /** Runs one peer to its end and fetches its model. */
  async #runPeer(
    shard: number,
    joinArgs: readonly string[],
    onListening: (addresses: readonly string[]) => void,
  ): Promise<void> {
    if (this.#isStopping || this.#components.interrupt.aborted) return;
    const folder = this.#folders.get(this.#init.hosts[shard]!)!;
    const { host } = folder;
    const log = new LineFile(logOf(this.#staging, shard), () => {});
    // Logged last, since it names the model's file only if that has arrived.
    let finished = null as Extract<PeerEvent, { type: 'finished' }> | null;
    const remote = folder.startPeer(shard, peerCommand(this.#init, shard, joinArgs), (line) => {
      const event = eventIn(line);
      if (event === null) return;
      peer.secondsSinceEvent = 0;
      if (event.type === 'finished') finished = event;
      else log.append(JSON.stringify(event));
      this.#tell(shard, event);
      if (event.type === 'listening') onListening(event.addresses);
      this.#trains ||= event.type === 'started';
    });
    const peer: RunningPeer = { host, remote, secondsSinceEvent: 0, isReportedSilent: false, isHung: false };
    this.#running.add(peer);
    const end = await remote.ended;
    this.#running.delete(peer);
    this.#noteEnd(host, end);

    const file = `${REPLICAS}/${shard}.mur`;
    const waitSeconds = peer.isHung ? 0 : HUNG_PEER_TIMEOUTS * host.timeoutSeconds;
    const { isFetched, problem } = await folder.fetch(shard, join(this.#staging, file), waitSeconds);
    this.hasModel ||= isFetched;
    if (problem !== null) {
      const outcome = isFetched ? 'may not be final' : 'was not fetched';
      const whereabouts = finished?.report.file ? 'it remains' : 'any model that the peer saves remains';
      const location = folder.locationOf(shard);
      this.#warnings.push(`the model of peer ${shard + 1} ${outcome} (${problem}); ${whereabouts} at ${location}`);
    }
    if (finished !== null) {
      log.append(JSON.stringify({ ...finished, report: { ...finished.report, file: isFetched ? file : null } }));
    }
    const trouble = await log.close();
    if (trouble !== null) this.#view.say(`what peer ${shard + 1} said is not whole: ${trouble.message}`);
  }

  /** A peer that is lost later the others go on without. */
  #noteEnd(host: RemoteHost, end: RemoteEnd): void {
    const isInOrder = end.status === 0 || end.status === 3;
    this.hasFinishedPeer ||= isInOrder;
    if (isInOrder || this.#isStopping) return;
    if (this.#trains) {
      this.#view.say(host.failure(end).message);
      return;
    }
    this.#failure = host.failure(end);
    this.#stop();
  }

  #tell(shard: number, event: PeerEvent): void {
    if (event.type === 'finishing' && event.reason !== 'asked') this.#endingShards.add(shard);
    this.#hasRunEnded ||= event.type === 'finished' && this.#endingShards.has(shard);
    this.#metrics.event({ index: shard, ...event });
    if (event.type === 'warning') this.#view.say(`peer ${shard + 1}: ${event.message}`);
  }
}

/** The sh command that runs the peer of `shard` in its host's folder. */
function peerCommand(init: LaunchInit, shard: number, joinArgs: readonly string[]): string {
  const { hosts, port, murmur, args, data, state } = init;
  const isLocal = (name: string) => name === hosts[shard];
  const localRank = hosts.slice(0, shard).filter(isLocal).length;
  const localSize = hosts.filter(isLocal).length;
  const files = ['--run', 'manifest.json', '--key', KEY_FILE, '--replicas', REPLICAS];
  const where = ['--shard', `${shard}`, '--listen', `/ip4/0.0.0.0/tcp/${port + localRank}`, ...joinArgs];
  // A host that is named by an IPv6 address may have no other.
  const address = splitPort(hosts[shard]!).destination.split('@').at(-1)!;
  if (isIPv6(address)) where.push('--listen', `/ip6/::/tcp/${port + localRank}`);
  const words = ['peer', '--json', ...files, ...where, ...args].map(quoted);
  if (data !== null) words.push('--data', remotePath(data));
  if (state !== null) words.push('--state', remotePath(`${state}/${shard}`));
  // As torchrun sets them: the peers of a host divide its processors and GPUs.
  const place = `RANK=${shard} WORLD_SIZE=${hosts.length} LOCAL_RANK=${localRank} LOCAL_WORLD_SIZE=${localSize}`;
  return `export ${place}; ${findNodeBeside(murmur)} ${murmur} ${words.join(' ')}`;
}

/** The event in a line of a peer's output. A wrapper script may have printed text without a newline before it. */
function eventIn(line: string): PeerEvent | null {
  return parseEvent(line) ?? parseEvent(line.slice(Math.max(0, line.search(/\{"(atMs|peer|type)":/))));
}
