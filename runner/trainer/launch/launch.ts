import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, mkdtemp, rename, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { withStoredNames } from '../../../src/former-names.ts';
import type { Clock } from '../../../src/support/clock.ts';
import { MurmurError } from '../../../src/support/errors.ts';
import type { Manifest } from '../../../trainer/manifest.ts';
import { parseEvent } from '../../local/event-schema.ts';
import { LineFile } from '../../local/line-file.ts';
import { type ReportedRun, reportRun } from '../../report-run.ts';
import { LiveView, type ProgressOutput } from '../../sinks/live-view.ts';
import { RunMetrics } from '../../sinks/run-metrics.ts';
import { placeOnHost } from '../../ssh/hosts-file.ts';
import { REPLICAS, RemoteFolder } from '../../ssh/remote-folder.ts';
import { type RemoteEnd, RemoteHost, type RemoteProcess } from '../../ssh/remote-host.ts';
import { findNodeBeside, quoted, remotePath } from '../../ssh/shell-words.ts';

export interface LaunchComponents {
  readonly clock: Clock;
  readonly progress: ProgressOutput;
  /** Aborts when the user wants the run to stop. */
  readonly interrupt: AbortSignal;
  /** Reports problems, such as a model that is still on its host. Called even if the launch then fails. */
  readonly warn: (message: string) => void;
}

export interface LaunchInit {
  readonly manifest: Manifest;
  /** The files to upload to each host besides the manifest, by name. They include the swarm key. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The host of each peer. */
  readonly hosts: readonly string[];
  /** The ssh command. */
  readonly ssh: string;
  /** The command that runs murmur on the hosts. */
  readonly murmur: string;
  /** Extra arguments for every peer. */
  readonly args: readonly string[];
  /** The data folder on each host, or null for the manifest's. A relative path starts at the user's home folder. */
  readonly data: string | null;
  /** The checkpoint folder on each host, or null for none. A relative path starts at the user's home folder. */
  readonly state: string | null;
  /** The port of the first peer on each host. Further peers use the following ports. */
  readonly port: number;
  /** How long a host may be silent before it counts as lost. */
  readonly timeoutSeconds: number;
  /** The folder in which the run's folder is created. */
  readonly out: string;
}

export interface LaunchedRun extends ReportedRun {
  /** Whether no peer finished normally, or no model arrived. */
  readonly hasFailed: boolean;
}

export const KEY_FILE = 'swarm.key';
/** Once the run is stopping, a peer counts as hung after this many timeouts without an event. */
const HUNG_PEER_TIMEOUTS = 2;
/** The run is abandoned after this many timeouts without an event from any peer. */
const OUTAGE_TIMEOUTS = 3;

/**
 * Starts the peers on their hosts over ssh, shows their progress, and writes the same run folder as `runScenario`. Each
 * model is fetched as soon as its peer exits, for any reason, and stays on its host until the copy is verified. Throws
 * PEER_FAILED if a host is unusable or a peer exits before training starts. Errors from `reportRun` propagate.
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
    const reported = await reportRun(init.manifest, files, init.out, REPLICAS);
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

/**
 * Creates a folder for logs and models until the run's folder exists. This also detects a bad `--out` before training.
 */
async function createStagingFolder(out: string): Promise<string> {
  try {
    await mkdir(out, { recursive: true });
    const staging = await mkdtemp(join(out, 'launch-'));
    await mkdir(join(staging, REPLICAS));
    return staging;
  } catch (error) {
    const problem = `cannot create a folder in ${out} (${(error as NodeJS.ErrnoException).code})`;
    throw new MurmurError({ code: 'CONFIG_INVALID', field: '--out', problem, hint: 'give a writable folder' });
  }
}

function nothingStarted({ hosts }: LaunchInit, interrupt: AbortSignal): MurmurError {
  const problem = interrupt.aborted ? 'was interrupted before it started' : 'exited without printing an event';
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
  /** The peers that stopped because they reached the target or a limit, rather than on request. */
  readonly #endingShards = new Set<number>();
  #trains = false;
  #isStopping = false;
  /** Whether a peer has reached the target or a limit, which means that the others will stop soon. */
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

  /** Creates a working folder on every host and uploads the files. */
  async prepare(): Promise<void> {
    const { manifest, hosts, ssh, timeoutSeconds } = this.#init;
    const files = new Map([
      ...this.#init.files,
      ['manifest.json', Buffer.from(JSON.stringify(withStoredNames(manifest)))],
    ]);
    const uploads = [...new Set(hosts)].map(async (name, index) => {
      const host = new RemoteHost(name, ssh, timeoutSeconds);
      // The index keeps folders apart if several host names refer to one machine.
      this.#folders.set(name, await RemoteFolder.create(host, `${this.#folderName}-${index}`, files));
    });
    const results = await Promise.allSettled(uploads);
    const [first, ...others] = results.flatMap((result) => (result.status === 'rejected' ? [result.reason] : []));
    for (const { message } of others) this.#components.warn(message);
    if (first !== undefined) throw first;
  }

  /** Resolves once every peer has exited or is lost, and all reachable models have been fetched. */
  async run(): Promise<void> {
    const { interrupt, warn } = this.#components;
    const onInterrupt = () => {
      const folders = `$TMPDIR/${this.#folderName}-*`;
      this.#view.print(`stopping the peers and fetching their models; a second interrupt leaves them in ${folders}`);
      this.#stop();
    };
    interrupt.addEventListener('abort', onInterrupt);
    const watchdog = setInterval(() => this.#checkPeers(), 1_000);
    this.#view.start();
    try {
      // The other peers join by the first peer's IP addresses, because hosts may not resolve each other's names.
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

  /** Checks for timeouts once per second. While other peers train, an unresponsive host is kept, as it may recover. */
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
        const state = isSilent ? `has not answered for ${timeoutSeconds} s` : 'is responding again';
        this.#view.print(`${host.name} ${state}`);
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

  /** Runs one peer until it exits, then fetches its model. */
  async #runPeer(
    shard: number,
    joinArgs: readonly string[],
    onListening: (addresses: readonly string[]) => void,
  ): Promise<void> {
    if (this.#isStopping || this.#components.interrupt.aborted) return;
    const folder = this.#folders.get(this.#init.hosts[shard]!)!;
    const { host } = folder;
    const log = new LineFile(logOf(this.#staging, shard), () => {});
    // This event is logged last, because it may only name the model file once that file has been fetched.
    let finished = null as Extract<PeerEvent, { type: 'finished' }> | null;
    const remote = folder.startPeer(shard, peerCommand(this.#init, shard, joinArgs), (line) => {
      const event = eventIn(line);
      if (event === null) return;
      peer.secondsSinceEvent = 0;
      if (event.type === 'finished') finished = event;
      else log.append(JSON.stringify(event));
      this.#record(shard, event);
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
    if (trouble !== null) this.#view.print(`the log of peer ${shard + 1} is incomplete: ${trouble.message}`);
  }

  /** A peer that fails before training starts aborts the launch. After that, the other peers continue without it. */
  #noteEnd(host: RemoteHost, end: RemoteEnd): void {
    const isCleanExit = end.status === 0 || end.status === 3 || end.status === 4;
    this.hasFinishedPeer ||= isCleanExit;
    if (isCleanExit || this.#isStopping) return;
    if (this.#trains) {
      this.#view.print(host.failure(end).message);
      return;
    }
    this.#failure = host.failure(end);
    this.#stop();
  }

  #record(shard: number, event: PeerEvent): void {
    if (event.type === 'finishing' && event.reason !== 'asked') this.#endingShards.add(shard);
    this.#hasRunEnded ||= event.type === 'finished' && this.#endingShards.has(shard);
    this.#metrics.event({ index: shard, ...event });
    if (event.type === 'warning') this.#view.print(`peer ${shard + 1}: ${event.message}`);
  }
}

/** The sh command that runs the peer of `shard` in its host's folder. */
function peerCommand(init: LaunchInit, shard: number, joinArgs: readonly string[]): string {
  const { hosts, port, murmur, args, data, state } = init;
  const { localRank, localSize, listen } = placeOnHost(hosts, shard, port);
  const files = ['--run', 'manifest.json', '--key', KEY_FILE, '--replicas', REPLICAS];
  const where = ['--shard', `${shard}`, ...listen.flatMap((address) => ['--listen', address]), ...joinArgs];
  const words = ['peer', '--json', ...files, ...where, ...args].map(quoted);
  if (data !== null) words.push('--data', remotePath(data));
  if (state !== null) words.push('--state', remotePath(`${state}/${shard}`));
  // The same variables that torchrun sets. Peers on one host use them to divide its CPUs and GPUs.
  const place = `RANK=${shard} WORLD_SIZE=${hosts.length} LOCAL_RANK=${localRank} LOCAL_WORLD_SIZE=${localSize}`;
  return `export ${place}; ${findNodeBeside(murmur)} ${murmur} ${words.join(' ')}`;
}

/** The event in a line of a peer's output. A wrapper script may have printed text without a newline before it. */
function eventIn(line: string): PeerEvent | null {
  return parseEvent(line) ?? parseEvent(line.slice(Math.max(0, line.search(/\{"(atMs|peer|type)":/))));
}
