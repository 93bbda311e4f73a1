import { appendFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { RESTARTS_VARIABLE } from '../../../src/system/supervision.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import {
  type Activity,
  newActivity,
  type PeerEnd,
  STOP_STEPS,
  startFailure,
  startJournaledPeer,
  wasSignaled,
} from '../../launch/host/journaled-peer.ts';
import { CLEAN_CODES, type Entry, FILES, type Job, type PeerStart } from '../../launch/host/protocol.ts';
import { machineShares } from '../../local/machine-shares.ts';
import type { ProcessGroup } from '../../local/process-group.ts';
import {
  type Attempt,
  type StopStep,
  type SupervisedProcess,
  type SupervisedProgram,
  Supervisor,
} from '../../local/supervisor.ts';
import { exitText } from '../../results/summary/summary-lines.ts';
import { reserveSpace } from './disk-space.ts';

const POLL_INTERVAL_MS = 250;
/** The pause after a failed restart. What has killed the peer may not be over yet. */
const BACKOFF_MS = 12_000;
/** A peer of the trainer counts as hung after this many timeouts without an event. */
const HUNG_TIMEOUTS = { training: 20, finished: 2 };

export interface HostPeersInit {
  readonly job: Job;
  /** The number of earlier agents. */
  readonly restarts: number;
  readonly starts: readonly PeerStart[];
  /** The words before each peer's own, and the folder in which they run. */
  readonly prefix: readonly string[];
  readonly cwd: string;
}

/** The peers of one host. */
export class HostPeers implements SupervisedProgram<PeerEnd> {
  readonly supervisor: Supervisor<PeerEnd>;
  readonly processes: readonly (readonly number[])[];
  readonly stopSteps: readonly StopStep[];
  readonly #write: (entry: Entry) => void;
  readonly #init: HostPeersInit;
  /** The shards whose latest process has exited before it trained. */
  readonly #failedStarts = new Set<number>();
  /** The activity of each shard whose process runs, or is about to be restarted. */
  readonly #activities = new Map<number, Activity>();

  constructor(write: (entry: Entry) => void, init: HostPeersInit) {
    this.#write = write;
    this.#init = init;
    this.processes = init.starts.map(({ shard }) => [shard]);
    this.stopSteps = STOP_STEPS[init.job.program.kind];
    this.supervisor = new Supervisor({ clock: systemClock, emit: () => {} }, this);
  }

  /** Whether each remaining peer is still looking for the others. */
  get areAllWaiting(): boolean {
    return [...this.#activities.values()].every(({ phase }) => phase === 'starting' || phase === 'alone');
  }

  async start(attempt: Attempt): Promise<SupervisedProcess<PeerEnd>> {
    const { job, starts, prefix, cwd } = this.#init;
    const shard = attempt.shards[0]!;
    const activity = newActivity();
    this.#activities.set(shard, activity);
    this.#write({ type: 'start', shard });
    if (this.#failedStarts.delete(shard)) await delay(BACKOFF_MS);
    const isScript = job.program.kind === 'script';
    const localRank = starts.findIndex((each) => each.shard === shard);
    // Counted in ticks, so that a suspended host does not time out.
    let silentMs = 0;
    const { group, exited } = await startJournaledPeer({
      program: job.program,
      start: starts[localRank]!,
      prefix,
      cwd,
      env: {
        ...(isScript && starts.length > 1 ? machineShares(starts.length, process.env)(localRank) : process.env),
        ...attempt.variables,
        [RESTARTS_VARIABLE]: `${this.#init.restarts + attempt.restarts}`,
      },
      localRank,
      localSize: starts.length,
      keyFile: FILES.key,
      activity,
      write: this.#write,
      onEvent: (event) => {
        silentMs = 0;
        this.supervisor.record(shard, event);
      },
      isStopping: () => this.supervisor.isStopping,
    });
    recordGuard(group);
    const killIfHung = () => {
      if (activity.phase !== 'training' && activity.phase !== 'finished') return;
      const seconds = HUNG_TIMEOUTS[activity.phase] * job.timeoutSeconds;
      silentMs += POLL_INTERVAL_MS;
      if (silentMs !== 1000 * seconds) return;
      this.#write({
        type: 'notice',
        text: `[${shard}] on ${job.host} has printed nothing for ${seconds} s (--timeout)`,
      });
      group.signal('SIGKILL');
    };
    // A script may be silent for any time, for example while it saves.
    const timer = isScript ? undefined : setInterval(killIfHung, POLL_INTERVAL_MS);
    const forget = () => {
      clearInterval(timer);
      this.#activities.delete(shard);
    };
    return { pid: group.pid, exited: exited.finally(forget), signal: (signal) => group.signal(signal) };
  }

  shouldRestart({ shards, restarts }: Attempt, exit: PeerEnd): boolean {
    const { host, program, maxRestarts } = this.#init.job;
    if (this.#init.restarts + restarts === 0 && this.supervisor.count('started') === 0)
      throw startFailure(program, shards[0]!, host, exit);
    if (CLEAN_CODES[program.kind].includes(exit.code) && !wasSignaled(program, exit)) return false;
    if (exit.phase === 'starting') this.#failedStarts.add(shards[0]!);
    // In the other phases, a peer that returned would find no swarm. After a reboot, the other hosts may be slower.
    const phases = ['starting', 'training', ...(this.#init.restarts > 0 ? ['alone'] : [])];
    const isWanted = restarts < maxRestarts && phases.includes(exit.phase);
    const mayRestart = isWanted && reserveSpace();
    const next = mayRestart ? `; restart ${restarts + 1} of ${maxRestarts}` : isWanted ? '; its disk is full' : '';
    const what = wasSignaled(program, exit) ? 'was stopped by a signal' : exitText(exit);
    this.#write({ type: 'notice', text: `[${shards[0]}] on ${host} ${what}${next}` });
    return mayRestart;
  }
}

/** If this agent is killed, the launcher waits for the guards, which outlive the peers. */
function recordGuard({ guardPid }: ProcessGroup): void {
  try {
    if (guardPid !== undefined) appendFileSync(FILES.guards, `${guardPid}\n`);
  } catch {
    // The launcher reports a full disk.
  }
}
