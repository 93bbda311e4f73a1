import { appendFileSync, readFileSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { RESTARTS_VARIABLE } from '../../../src/system/supervision.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { parseEvent } from '../../events/event-schema.ts';
import type { EventSink } from '../../events/event-sink.ts';
import type { ProcessEnd } from '../../events/run-metrics.ts';
import { ThinnedSink } from '../../events/thinned-sink.ts';
import { EventPipe } from '../../launch/host/event-pipe.ts';
import {
  CLEAN_CODES,
  type Entry,
  FILES,
  type Invocation,
  type Job,
  multiaddrOf,
  type PeerStart,
} from '../../launch/host/protocol.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { machineShares } from '../../local/machine-shares.ts';
import { neverJoined } from '../../local/never-joined.ts';
import { prefixLines } from '../../local/prefix-lines.ts';
import { ProcessGroup } from '../../local/process-group.ts';
import { MAX_LINE_BYTES } from '../../local/supervised-peer.ts';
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
/** Time for a sidecar to deliver its last updates and write a checkpoint. */
const LINGER_MS = 25_000;
/** The pause after a failed restart. What has killed the peer may not be over yet. */
const BACKOFF_MS = 12_000;
/** A peer of the trainer counts as hung after this many timeouts without an event. */
const HUNG_TIMEOUTS = { training: 20, finished: 2 };
/** A script gets SIGINT first, so that its `finally` runs. The trainer would take a second signal as an order to exit at once. */
const STOP_STEPS: Readonly<Record<Job['program']['kind'], readonly StopStep[]>> = {
  script: [
    { signal: 'SIGINT', waitMs: 60_000 },
    { signal: 'SIGTERM', waitMs: LINGER_MS },
  ],
  trainer: [{ signal: 'SIGTERM', waitMs: 300_000 }],
};

export interface HostPeersInit {
  readonly job: Job;
  /** The number of earlier agents. */
  readonly restarts: number;
  readonly starts: readonly PeerStart[];
  /** The words before each peer's own, and the folder in which they run. */
  readonly prefix: readonly string[];
  readonly cwd: string;
}

/** What one process has done so far. */
interface Activity {
  phase: 'starting' | 'alone' | 'training' | 'finished';
  /** Why its training has ended, or null until then. A signal has `interrupted` it, whatever reason the peer gives. */
  ending: 'interrupted' | 'done' | null;
  /** Counted in ticks, so that a suspended host does not time out. */
  silentMs: number;
  lastLine: string;
}

/** The peers of one host. */
export class HostPeers implements SupervisedProgram<ProcessEnd & Activity> {
  readonly supervisor: Supervisor<ProcessEnd & Activity>;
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

  async start(attempt: Attempt): Promise<SupervisedProcess<ProcessEnd & Activity>> {
    const { job, starts, prefix, cwd } = this.#init;
    const shard = attempt.shards[0]!;
    const activity: Activity = { phase: 'starting', ending: null, silentMs: 0, lastLine: '' };
    this.#activities.set(shard, activity);
    this.#write({ type: 'start', shard });
    if (this.#failedStarts.delete(shard)) await delay(BACKOFF_MS);
    const isScript = job.program.kind === 'script';
    const restarts = this.#init.restarts + attempt.restarts;
    const rank = starts.findIndex((each) => each.shard === shard);
    const { command, variables } = withAddresses(starts[rank]!, isScript);
    const journal = new ThinnedSink({ event: (event) => this.#write({ type: 'event', shard, event }), end() {} });
    const lines = new LineSplitter(
      MAX_LINE_BYTES,
      (line) => this.#record(shard, activity, line, journal),
      () => {},
    );
    const events = isScript ? new EventPipe(shard, (chunk) => lines.push(chunk)) : null;
    const env = {
      ...(isScript && starts.length > 1 ? machineShares(starts.length, process.env)(rank) : process.env),
      ...(events && {
        MURMUR_LOCAL_RANK: `${rank}`,
        MURMUR_EVENTS: events.path,
        MURMUR_KEY: readFileSync(FILES.key, 'utf8').trim(),
      }),
      ...variables,
      ...attempt.variables,
      [RESTARTS_VARIABLE]: `${restarts}`,
      PWD: cwd,
    };
    const group = await ProcessGroup.start({ command: [...prefix, ...command], env, cwd, lingerMs: LINGER_MS });
    recordGuard(group);
    const write = (text: string) => {
      activity.lastLine = text.trim() || activity.lastLine;
      this.#write({ type: 'output', shard, text });
    };
    prefixLines(group.stderr, '', { write });
    if (isScript) prefixLines(group.stdout, '', { write });
    else group.stdout.on('data', (chunk) => lines.push(chunk));
    // A script may be silent for any time, for example while it saves.
    const timer = isScript ? undefined : setInterval(() => this.#killIfHung(shard, activity, group), POLL_INTERVAL_MS);
    const exited = group.exited.then(async (exit) => {
      clearInterval(timer);
      await events?.close();
      await journal.end();
      this.#activities.delete(shard);
      const { code, signal } = exit;
      const wasInterrupted = activity.ending === 'interrupted';
      this.#write({ type: 'exit', shard, atMs: systemClock.nowMs(), code, signal, wasInterrupted });
      return { ...exit, ...activity };
    });
    return { pid: group.pid, exited, signal: (signal) => group.signal(signal) };
  }

  shouldRestart({ shards, restarts }: Attempt, exit: ProcessEnd & Activity): boolean {
    const { host, program, maxRestarts } = this.#init.job;
    if (this.#init.restarts + restarts === 0 && this.supervisor.count('started') === 0) {
      if (program.kind === 'script' && exit.code === 0 && this.supervisor.count('listening', shards) === 0)
        throw neverJoined(`the copy on ${host}`);
      throw new Error(
        [`[${shards[0]}] ${exitText(exit)} before training started`, exit.lastLine.replace(/^murmur: /, '')]
          .filter(Boolean)
          .join(': '),
      );
    }
    // The trainer exits with the same code after a signal as after a missed target.
    const wasSignaled =
      program.kind === 'trainer' && exit.phase !== 'finished' && CLEAN_CODES.trainer.includes(exit.code);
    if (CLEAN_CODES[program.kind].includes(exit.code) && !wasSignaled) return false;
    if (exit.phase === 'starting') this.#failedStarts.add(shards[0]!);
    // In the other phases, a peer that returned would find no swarm. After a reboot, the other hosts may be slower.
    const phases = ['starting', 'training', ...(this.#init.restarts > 0 ? ['alone'] : [])];
    const isWanted = restarts < maxRestarts && phases.includes(exit.phase);
    const mayRestart = isWanted && reserveSpace();
    const next = mayRestart ? `; restart ${restarts + 1} of ${maxRestarts}` : isWanted ? '; its disk is full' : '';
    const what = wasSignaled ? 'was stopped by a signal' : exitText(exit);
    this.#write({ type: 'notice', text: `[${shards[0]}] on ${host} ${what}${next}` });
    return mayRestart;
  }

  #record(shard: number, activity: Activity, line: string, journal: EventSink): void {
    // A wrapper script may have printed text without a newline.
    const event = parseEvent(line) ?? parseEvent(line.slice(Math.max(0, line.search(/\{"(atMs|peer|type)":/))));
    if (event === null) return;
    activity.silentMs = 0;
    if (event.type === 'finishing')
      activity.ending = event.reason === 'asked' || this.supervisor.isStopping ? 'interrupted' : 'done';
    activity.phase = phaseAfter(activity, event);
    this.supervisor.record(shard, event);
    journal.event(event);
  }

  #killIfHung(shard: number, activity: Activity, group: ProcessGroup): void {
    const { host, timeoutSeconds } = this.#init.job;
    if (activity.phase !== 'training' && activity.phase !== 'finished') return;
    const seconds = HUNG_TIMEOUTS[activity.phase] * timeoutSeconds;
    activity.silentMs += POLL_INTERVAL_MS;
    if (activity.silentMs !== 1000 * seconds) return;
    this.#write({ type: 'notice', text: `[${shard}] on ${host} has printed nothing for ${seconds} s (--timeout)` });
    group.signal('SIGKILL');
  }
}

function withAddresses(
  { command, variables, port, interfaces, join, relays }: PeerStart,
  isScript: boolean,
): Invocation {
  const listen = interfaces.map((ip) => multiaddrOf(ip, port));
  const addresses = Object.entries({ listen, join, ...(relays.length > 0 && { relay: relays }) });
  const flags = addresses.flatMap(([name, all]) => all.flatMap((address) => [`--${name}`, address]));
  const settings = Object.fromEntries(addresses.map(([name, all]) => [`MURMUR_${name.toUpperCase()}`, all.join()]));
  return isScript
    ? { command, variables: { ...variables, ...settings } }
    : { command: [...command, ...flags], variables };
}

/** If this agent is killed, the launcher waits for the guards, which outlive the peers. */
function recordGuard({ guardPid }: ProcessGroup): void {
  try {
    if (guardPid !== undefined) appendFileSync(FILES.guards, `${guardPid}\n`);
  } catch {
    // The launcher reports a full disk.
  }
}

function phaseAfter({ phase, ending }: Activity, event: PeerEvent): Activity['phase'] {
  const hasFinished = event.type === 'finished' && event.report.model !== 'own' && ending !== 'interrupted';
  if (phase === 'finished' || hasFinished) return 'finished';
  if (event.type === 'waiting') return event.members === 1 ? 'alone' : 'starting';
  return event.type === 'started' ? 'training' : phase;
}
