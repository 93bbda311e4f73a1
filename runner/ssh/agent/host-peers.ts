import { readFileSync, rmSync } from 'node:fs';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { RESTARTS_VARIABLE } from '../../../peer/machine/supervision.ts';
import { systemClock } from '../../../src/support/system-clock.ts';
import { parseEvent } from '../../local/event-schema.ts';
import { FileTail } from '../../local/file-tail.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { MAX_LINE_BYTES } from '../../local/peer-process.ts';
import { ProcessGroup } from '../../local/process-group.ts';
import {
  type Attempt,
  type StopStep,
  type SupervisedProcess,
  Supervisor,
  type Workload,
} from '../../local/supervisor.ts';
import { machineShares } from '../../script/copy-environments.ts';
import { prefixLines } from '../../script/prefix-lines.ts';
import { neverJoined } from '../../script/script-run.ts';
import type { RunnerEvent } from '../../sinks/event-sink.ts';
import type { ProcessEnd } from '../../sinks/run-metrics.ts';
import { exitText } from '../../summary/final-lines.ts';
import { CLEAN_CODES, type Entry, FILES, type Job, type PeerStart } from './protocol.ts';

const POLL_INTERVAL_MS = 250;
/** Time for a sidecar to deliver its last updates and write a checkpoint. */
const LINGER_MS = 25_000;
/** The pause after a failed restart. The peer of a dead agent may hold its state folder for `LINGER_MS`. */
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
  readonly starts: readonly PeerStart[];
  /** The words before each peer's own, and the folder in which they run. */
  readonly prefix: readonly string[];
  readonly cwd: string;
}

/** What one process has done so far. */
interface Activity {
  phase: 'starting' | 'alone' | 'training' | 'finished';
  /** Counted in ticks, so that a suspended host does not time out. */
  silentMs: number;
  lastLine: string;
}

/** The peers of one host. */
export class HostPeers implements Workload<ProcessEnd & Activity> {
  readonly supervisor: Supervisor<ProcessEnd & Activity>;
  readonly processes: readonly (readonly number[])[];
  readonly stopSteps: readonly StopStep[];
  readonly #write: (entry: Entry) => void;
  readonly #init: HostPeersInit;
  /** The shards whose latest process has exited before it trained. */
  readonly #failedStarts = new Set<number>();

  constructor(write: (entry: Entry) => void, init: HostPeersInit) {
    const emit = (event: RunnerEvent) => {
      if (event.type === 'peer-exited')
        write({ type: 'exit', shard: event.index, atMs: event.atMs, code: event.code, signal: event.signal });
    };
    this.#write = write;
    this.#init = init;
    this.processes = init.starts.map(({ shard }) => [shard]);
    this.stopSteps = STOP_STEPS[init.job.program.kind];
    this.supervisor = new Supervisor({ clock: systemClock, emit }, this);
  }

  async start(attempt: Attempt): Promise<SupervisedProcess<ProcessEnd & Activity>> {
    const { job, starts, prefix, cwd } = this.#init;
    const shard = attempt.shards[0]!;
    if (this.#failedStarts.delete(shard)) await delay(BACKOFF_MS);
    const isScript = job.program.kind === 'script';
    const restarts = job.restarts + attempt.restarts;
    const rank = starts.findIndex((each) => each.shard === shard);
    const { command, variables } = starts[rank]![restarts === 0 ? 'first' : 'restart'];
    const activity: Activity = { phase: 'starting', silentMs: 0, lastLine: '' };
    const onLine = (line: string) => this.#record(shard, activity, line);
    const events = new FileTail(resolve(`events-${shard}.jsonl`), onLine);
    rmSync(events.path, { force: true });
    const env = {
      ...(isScript && starts.length > 1 ? machineShares(starts.length, process.env)(rank) : process.env),
      ...(isScript && {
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
    const write = (text: string) => {
      activity.lastLine = text.trim() || activity.lastLine;
      this.#write({ type: 'output', shard, text });
    };
    const lines = new LineSplitter(MAX_LINE_BYTES, onLine, () => {});
    prefixLines(group.stderr, '', { write });
    if (isScript) prefixLines(group.stdout, '', { write });
    else group.stdout.on('data', (chunk) => lines.push(chunk));
    // A script may be silent for any time, for example while it saves.
    const timer = setInterval(
      () => (isScript ? events.poll() : this.#killIfHung(shard, activity, group)),
      POLL_INTERVAL_MS,
    );
    const exited = group.exited.then((exit) => {
      clearInterval(timer);
      events.poll();
      return { ...exit, ...activity };
    });
    return { pid: group.pid, exited, signal: (signal) => group.signal(signal) };
  }

  shouldRestart({ shards, restarts: own }: Attempt, exit: ProcessEnd & Activity): boolean {
    const { host, program, maxRestarts, restarts: earlier } = this.#init.job;
    const restarts = earlier + own;
    if (restarts === 0 && this.supervisor.count('started') === 0) {
      if (program.kind === 'script' && exit.code === 0 && this.supervisor.count('listening', shards) === 0)
        throw neverJoined(`the copy on ${host}`);
      throw new Error(
        [`[${shards[0]}] ${exitText(exit)} before training started`, exit.lastLine.replace(/^murmur: /, '')]
          .filter(Boolean)
          .join(': '),
      );
    }
    if (CLEAN_CODES[program.kind].includes(exit.code)) return false;
    if (exit.phase === 'starting') this.#failedStarts.add(shards[0]!);
    // In the other phases, a peer that returned would find no swarm.
    const mayRestart = restarts < maxRestarts && (exit.phase === 'starting' || exit.phase === 'training');
    this.#write({
      type: 'notice',
      text: `[${shards[0]}] on ${host} ${exitText(exit)}${mayRestart ? `; restart ${restarts + 1} of ${maxRestarts}` : ''}`,
    });
    return mayRestart;
  }

  #record(shard: number, activity: Activity, line: string): void {
    // A wrapper script may have printed text without a newline.
    const event = parseEvent(line) ?? parseEvent(line.slice(Math.max(0, line.search(/\{"(atMs|peer|type)":/))));
    if (event === null) return;
    activity.silentMs = 0;
    activity.phase = phaseAfter(activity.phase, event);
    this.supervisor.record(shard, event);
    this.#write({ type: 'event', shard, event });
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

function phaseAfter(phase: Activity['phase'], event: PeerEvent): Activity['phase'] {
  if (phase === 'finished' || (event.type === 'finished' && event.report.model !== 'own')) return 'finished';
  if (event.type === 'waiting') return event.members === 1 ? 'alone' : 'starting';
  return event.type === 'started' ? 'training' : phase;
}
