import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { progressIntervalMs } from '../../peer/engine/metrics.ts';
import type { PeerEvent } from '../../peer/events/events.ts';
import { drawSharedKey, formatSharedKey } from '../../protocols/transports/libp2p/shared-key.ts';
import type { RunEvent } from '../../runner/events/event-sink.ts';
import { freePort } from '../../runner/local/free-port.ts';
import type { PeerCommand } from '../../runner/local/prepared-process.ts';
import { affectsAllPeers, exitError, type PeerExit, startPeerProcess } from '../../runner/local/supervised-peer.ts';
import {
  type Attempt,
  type StopStep,
  type SupervisedProcess,
  type SupervisedProgram,
  Supervisor,
} from '../../runner/local/supervisor.ts';
import { isMethodFailure } from '../../src/methods/checked-method.ts';
import type { PeerName } from '../../src/sum/origin.ts';
import type { MurmurError } from '../../src/support/errors.ts';
import { formatList } from '../../src/support/format.ts';
import type { Clock } from '../../src/system/clock.ts';
import { swarmConfigOf } from '../learner/swarm-config-of.ts';
import type { Manifest } from '../manifest.ts';
import type { SwarmEnding } from '../results/swarm-ending.ts';
import { GivenUpPeers } from './given-up-peers.ts';
import { releaseModelFolder, reserveModelFolder } from './model-output.ts';
import { RunDeadline } from './run-deadline.ts';

/** The time to acknowledge a stop request, which may require finishing a round. It grows with the number of processes. */
const STOP_TIMEOUT_MS = 5_000;
const STOP_TIMEOUT_MS_PER_PROCESS = 200;
/** The total time to evaluate and save the models. Batch systems kill a job 30 s after asking it to stop. */
const FINISH_TIMEOUT_MS = 25_000;
/** How long after the latest peer has finished the unfinished ones are named. */
const STRAGGLER_MS = 10_000;
/** How long after the latest exit the peers that the others have given up may still show a sign of life. */
const FROZEN_MS = 5_000;
const LOOPBACK = '127.0.0.1';

export interface SwarmComponents {
  /** Called with every event. */
  readonly emit: (event: RunEvent) => void;
  /** Shows the user a line at once. */
  readonly print: (line: string) => void;
  readonly clock: Clock;
  readonly peerCommand: PeerCommand;
  /** Aborts when the user wants the run to stop. */
  readonly interrupt: AbortSignal;
  /** Called if a peer has finished, but could not write its model or its last checkpoint. */
  readonly onUnsaved: (error: MurmurError) => void;
  /** The host of each process, indexed by its first peer. By default, all run on this host. */
  readonly places?: readonly PeerPlace[];
}

/** A host for peers. */
export interface PeerPlace {
  /** Its IPv4 address. */
  readonly address: string;
  /** The command prefix that runs a program on this host. */
  readonly before: readonly string[];
}

export interface SwarmInit {
  readonly manifest: Manifest;
  readonly manifestFile: string;
  /**
   * Each peer's private data folder, or null if the data are shared. Peers with private data run in separate processes.
   */
  readonly ownFolders: readonly string[] | null;
  /** The number of processes that the peers share, or null for one per peer. */
  readonly processes: number | null;
  /** The folder for the models. */
  readonly models: string;
  /** The folder in which each peer has its state folder, or null for no checkpoints. */
  readonly state: string | null;
}

/**
 * Runs all peers of a manifest in child processes, which join the first peer. The run continues without peers that die
 * during training. Resolves when every process has exited, whether the run finished, failed, timed out or was
 * interrupted.
 */
export async function runSwarm(components: SwarmComponents, init: SwarmInit): Promise<SwarmEnding> {
  await reserveModelFolder(init.models, init.manifest.peers, swarmConfigOf(init.manifest).totalParameters);
  const swarm = new LocalSwarm(components, init);
  let ending = await swarm.run();
  // The other peers could never join the first one, and no training is lost, so restart the whole swarm once.
  if (swarm.lostFirstPeer && !components.interrupt.aborted) {
    if (ending.kind === 'failed') reportRestart(components, ending.error, 'all peers were');
    ending = await new LocalSwarm(components, { ...init, state: swarm.state }).run();
  }
  await releaseModelFolder(init.models);
  components.emit({ atMs: components.clock.nowMs(), peer: 'runner', type: 'run-ended', ending: ending.kind });
  return ending;
}

class LocalSwarm implements SupervisedProgram<PeerExit> {
  readonly processes: readonly (readonly number[])[];
  readonly stopSteps: readonly StopStep[];
  /** Whether the first peer died before any peer started training. */
  lostFirstPeer = false;
  /** See `SwarmInit`. It becomes null if a peer cannot use it, so that the run still trains and saves its models. */
  state: string | null;
  readonly #components: SwarmComponents;
  readonly #init: SwarmInit;
  readonly #supervisor: Supervisor<PeerExit>;
  readonly #deadline: RunDeadline;
  readonly #key = formatSharedKey(drawSharedKey());
  #firstPort = 0;
  /** The address of each running process, by its first shard. */
  readonly #addresses = new Map<number, string>();
  /** The shards whose processes are running. */
  readonly #running = new Set<number>();
  readonly #givenUp = new GivenUpPeers();
  #cancelReminder = (): void => {};
  #cancelFrozenCheck = (): void => {};
  /** The error of the first peer that was lost. */
  #loss: MurmurError | null = null;
  /** Set if the run was cut short, other than by an interrupt. */
  #ending: SwarmEnding | null = null;

  constructor(components: SwarmComponents, init: SwarmInit) {
    const { peers } = init.manifest;
    this.#components = components;
    this.#init = init;
    this.state = init.state;
    this.processes = assignPeers(peers, init.processes ?? peers);
    const acknowledgeMs = Math.min(
      FINISH_TIMEOUT_MS,
      STOP_TIMEOUT_MS + STOP_TIMEOUT_MS_PER_PROCESS * this.processes.length,
    );
    this.stopSteps = [
      { signal: 'SIGTERM', waitMs: acknowledgeMs },
      { signal: 'SIGKILL', waitMs: FINISH_TIMEOUT_MS - acknowledgeMs, sparesFinishing: true },
    ];
    this.#supervisor = new Supervisor(components, this);
    this.#deadline = new RunDeadline(components.clock, init.manifest, {
      onExpiry: () => this.#end({ kind: 'overdue', unfinished: this.#unfinished() }),
      onStall: (error) => this.#end({ kind: 'failed', error }),
    });
  }

  async run(): Promise<SwarmEnding> {
    this.#firstPort = await freePort();
    await this.#supervisor.run(this.#components.interrupt).finally(() => {
      this.#deadline.cancel();
      this.#cancelReminder();
      this.#cancelFrozenCheck();
    });
    if (this.#supervisor.isStopping) return this.#ending ?? { kind: 'interrupted' };
    return this.#loss !== null && this.#supervisor.count('finished') === 0
      ? { kind: 'failed', error: this.#loss }
      : { kind: 'finished' };
  }

  start(attempt: Attempt): SupervisedProcess<PeerExit> {
    const { peerCommand, places, emit, clock } = this.#components;
    const first = attempt.shards[0]!;
    const indexOf = indexByShard(attempt.shards);
    const onInvalidLine = () => emit({ atMs: clock.nowMs(), peer: 'runner', type: 'invalid-line', index: first });
    const onEvent = (event: PeerEvent) => {
      const index = indexOf(event);
      if (index === undefined) return onInvalidLine();
      emit({ index, ...event });
      this.#supervisor.record(index, event);
      this.#deadline.record(event);
      this.#givenUp.record(index, event);
      if (event.type === 'finished') this.#remindLater();
      const address = event.type === 'listening' && index === first ? loopbackOf(event.addresses) : null;
      if (address !== null) this.#addresses.set(first, address);
    };
    const { module, execArgv } = peerCommand;
    // A prepared process runs on this host, so it cannot be used for a virtual host.
    const command = places === undefined ? peerCommand : { module, execArgv, before: places[first]!.before };
    this.#deadline.restart();
    for (const shard of attempt.shards) this.#running.add(shard);
    const variables = { ...attempt.variables, MURMUR_KEY: this.#key };
    const child = startPeerProcess({ ...command, variables }, this.#argumentsOf(attempt), { onEvent, onInvalidLine });
    void child.exited.then((exit) => {
      if (exit.failure?.code === 'SAVE_FAILED') this.#components.onUnsaved(exitError(`${first}`, exit));
    });
    return child;
  }

  /** A process that dies before its peers have trained is restarted once, because the others wait for them. */
  shouldRestart({ shards, restarts }: Attempt, exit: PeerExit): boolean {
    const { ownFolders } = this.#init;
    this.#addresses.delete(shards[0]!);
    for (const shard of shards) this.#running.delete(shard);
    this.#deadline.extend();
    this.#killFrozenLater();
    const lost = shards.find((shard) => this.#supervisor.count('finished', [shard]) === 0);
    if (lost === undefined) return false;
    const error = exitError(`${lost}`, exit);
    this.#loss ??= error;
    if (error.code === 'STATE_UNUSABLE' && this.state !== null) {
      this.#components.print(`peers that start from now on write no checkpoints: ${error.message}`);
      this.state = null;
    }
    const hasTrained = this.#supervisor.count('started', shards) > 0;
    // An error does not affect the others if this peer has already trained on the shared input, or if it is in private data.
    const isOwnData = ownFolders !== null && (error.code === 'DATA_CORRUPT' || error.code === 'DATA_MISSING');
    const affectsAll = (affectsAllPeers(error) && !hasTrained && !isOwnData) || isMethodFailure(error);
    this.lostFirstPeer = shards[0] === 0 && this.#supervisor.count('started') === 0 && !affectsAll;
    if (affectsAll || this.lostFirstPeer) this.#end({ kind: 'failed', error });
    const isRestarted = !this.#deadline.isOver && restarts === 0 && !hasTrained;
    if (isRestarted && !this.#supervisor.isStopping) reportRestart(this.#components, error, 'it was');
    return isRestarted;
  }

  #unfinished(): number[] {
    return [...this.#running]
      .filter((shard) => this.#supervisor.count('finished', [shard]) === 0)
      .sort((a, b) => a - b);
  }

  #remindLater(): void {
    const { clock, print } = this.#components;
    this.#cancelReminder();
    this.#cancelReminder = clock.after(STRAGGLER_MS, () => {
      const unfinished = this.#unfinished();
      if (unfinished.length > 0) print(`waiting for ${listPeers(unfinished)} to finish`);
    });
  }

  /** A frozen process would not react to a request to stop either. */
  #killFrozenLater(): void {
    this.#cancelFrozenCheck();
    this.#cancelFrozenCheck = this.#components.clock.after(
      FROZEN_MS + progressIntervalMs(this.#init.manifest.peers),
      () => {
        const unfinished = this.#unfinished();
        const areAllFrozen = [...this.#running].every(
          (shard) => unfinished.includes(shard) && this.#givenUp.has(shard),
        );
        if (areAllFrozen && this.#supervisor.count('finished') > 0) this.#end({ kind: 'overdue', unfinished }, []);
      },
    );
  }

  #argumentsOf({ shards, restarts }: Attempt): string[] {
    const { manifest, manifestFile, ownFolders, models } = this.#init;
    const { state } = this;
    const first = shards[0]!;
    const addressOf = (shard: number, port: number) =>
      `/ip4/${this.#components.places?.[shard]?.address ?? LOOPBACK}/tcp/${port}`;
    const [joined = addressOf(0, this.#firstPort)] = restarts > 0 ? this.#addresses.values() : [];
    const threads = Math.max(1, Math.floor(availableParallelism() / this.processes.length));
    return [
      ...['peer', '--json', '--run', manifestFile, '--models', models],
      ...(state === null ? [] : ['--state', shards.length === 1 ? join(state, `${first}`) : state]),
      ...(ownFolders === null || manifest.data.paths !== undefined ? [] : ['--data', ownFolders[first]!]),
      ...shards.flatMap((shard) => ['--shard', `${shard}`]),
      ...['--threads', `${threads}`, '--local-rank', `${this.processes.indexOf(shards)}`],
      ...['--local-size', `${this.processes.length}`],
      ...(first === 0 && restarts === 0 ? ['--listen', joined] : ['--listen', addressOf(first, 0), '--join', joined]),
    ];
  }

  #end(ending: SwarmEnding, steps = this.lostFirstPeer ? [] : this.stopSteps): void {
    if (this.#supervisor.isStopping) return;
    this.#ending = ending;
    this.#supervisor.stop(steps);
  }
}

export function listPeers(shards: readonly number[]): string {
  return formatList(shards.map((shard) => `peer ${shard}`));
}

/** Reports a crash that the run survives. The warning has the failure's error code. */
function reportRestart({ emit, print, clock }: SwarmComponents, error: MurmurError, whom: string): void {
  const message = `a peer has crashed, so ${whom} started again: ${error.message}`;
  print(message);
  emit({ atMs: clock.nowMs(), peer: 'runner', type: 'run-warning', code: error.code, message });
}

/** Assigns peers 0 to `peers - 1` round-robin to at most `processes` processes. */
function assignPeers(peers: number, processes: number): number[][] {
  const assigned = Array.from({ length: Math.min(peers, processes) }, (): number[] => []);
  for (let index = 0; index < peers; index++) assigned[index % assigned.length]!.push(index);
  return assigned;
}

/** Returns a function that maps an event to its peer's index, which each peer's first event reveals as its shard. */
function indexByShard(indices: readonly number[]): (event: PeerEvent) => number | undefined {
  const byName = new Map<PeerName, number>();
  return (event) => {
    if (event.type === 'listening' && event.shard !== null && indices.includes(event.shard)) {
      byName.set(event.peer, event.shard);
    }
    return byName.get(event.peer);
  };
}

function loopbackOf(addresses: readonly string[]): string | null {
  return addresses.find((each) => each.startsWith(`/ip4/${LOOPBACK}/`)) ?? addresses[0] ?? null;
}
