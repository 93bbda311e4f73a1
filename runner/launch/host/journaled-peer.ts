import { readFileSync } from 'node:fs';
import { homedir } from 'node:os';
import type { PeerEvent } from '../../../peer/events/events.ts';
import { systemClock } from '../../../src/system/system-clock.ts';
import { parseEvent } from '../../events/event-schema.ts';
import type { ProcessEnd } from '../../events/run-metrics.ts';
import { ThinnedSink } from '../../events/thinned-sink.ts';
import { onAllInterfaces } from '../../local/interfaces.ts';
import { LineSplitter } from '../../local/line-splitter.ts';
import { neverJoined } from '../../local/never-joined.ts';
import { prefixLines } from '../../local/prefix-lines.ts';
import { ProcessGroup } from '../../local/process-group.ts';
import { MAX_LINE_BYTES } from '../../local/supervised-peer.ts';
import type { StopStep } from '../../local/supervisor.ts';
import { exitText } from '../../results/summary/summary-lines.ts';
import { findNodeBeside } from '../shell-words.ts';
import { EventPipe } from './event-pipe.ts';
import { CLEAN_CODES, type Entry, type Invocation, type PeerStart, type Program, pathFromHome } from './protocol.ts';

/** Time for a sidecar to deliver its last updates and write a checkpoint. */
const LINGER_MS = 25_000;
/** A script gets SIGINT first, so that its `finally` runs. The trainer would take a second signal as an order to exit at once. */
export const STOP_STEPS: Readonly<Record<Program['kind'], readonly StopStep[]>> = {
  script: [
    { signal: 'SIGINT', waitMs: 60_000 },
    { signal: 'SIGTERM', waitMs: LINGER_MS },
  ],
  trainer: [{ signal: 'SIGTERM', waitMs: 300_000 }],
};

/** What one process has done so far. */
export interface Activity {
  phase: 'starting' | 'alone' | 'training' | 'finished';
  /** Why its training has ended, or null until then. A signal has `interrupted` it, whatever reason the peer gives. */
  ending: 'interrupted' | 'done' | null;
  hasListened: boolean;
  lastLine: string;
}

export type PeerEnd = ProcessEnd & Activity;

export interface JournaledPeerInit {
  readonly program: Program;
  readonly start: PeerStart;
  /** The words before its own, and the folder in which they run. */
  readonly prefix: readonly string[];
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
  /** Its place among the peers that divide this host's cores and GPUs. */
  readonly localRank: number;
  readonly localSize: number;
  readonly keyFile: string;
  /** It is updated while the process runs. */
  readonly activity: Activity;
  readonly write: (entry: Entry) => void;
  readonly onEvent: (event: PeerEvent) => void;
  readonly isStopping: () => boolean;
}

export function newActivity(): Activity {
  return { phase: 'starting', ending: null, hasListened: false, lastLine: '' };
}

/** @param findModule Returns the path of this package's `murmur` module, if the program needs it. */
export function prefixOf(program: Program, findModule: () => string): string[] {
  if (program.kind === 'script') return [];
  if (program.murmur === null) return [process.execPath, findModule()];
  // With the trap, the shell waits for a peer that is being stopped.
  return ['/bin/sh', '-c', `trap : TERM; ${findNodeBeside(program.murmur)} ${program.murmur} "$@"`, 'sh'];
}

/** Starts a peer's process, and writes its events, its output and its exit to a journal. Throws CONFIG_INVALID. */
export async function startJournaledPeer(
  init: JournaledPeerInit,
): Promise<{ group: ProcessGroup; exited: Promise<PeerEnd> }> {
  const { program, start, prefix, cwd, activity, write } = init;
  const { shard } = start;
  const journal = new ThinnedSink({ event: (event) => write({ type: 'event', shard, event }), end() {} });
  const onLine = (line: string) => {
    // A wrapper script may have printed text without a newline.
    const event = parseEvent(line) ?? parseEvent(line.slice(Math.max(0, line.search(/\{"(atMs|peer|type)":/))));
    if (event === null) return;
    record(activity, event, init.isStopping());
    init.onEvent(event);
    journal.event(event);
  };
  const lines = new LineSplitter(MAX_LINE_BYTES, onLine, () => {});
  const events = program.kind === 'script' ? new EventPipe(shard, (chunk) => lines.push(chunk)) : null;
  const { command, variables } = invocationOf(init, events);
  const env = { ...init.env, ...variables, PWD: cwd };
  const group = await ProcessGroup.start({ command: [...prefix, ...command], env, cwd, lingerMs: LINGER_MS });
  const output = {
    write(text: string) {
      activity.lastLine = text.trim() || activity.lastLine;
      write({ type: 'output', shard, text });
    },
  };
  prefixLines(group.stderr, '', output);
  if (events === null) group.stdout.on('data', (chunk) => lines.push(chunk));
  else prefixLines(group.stdout, '', output);
  const exited = group.exited.then(async ({ code, signal }) => {
    await events?.close();
    await journal.end();
    const wasInterrupted = activity.ending === 'interrupted';
    write({ type: 'exit', shard, atMs: systemClock.nowMs(), code, signal, wasInterrupted });
    return { code, signal, ...activity };
  });
  return { group, exited };
}

/** The trainer exits with the same code after a signal as after a missed target. */
export function wasSignaled({ kind }: Program, { phase, code }: PeerEnd): boolean {
  return kind === 'trainer' && phase !== 'finished' && CLEAN_CODES.trainer.includes(code);
}

/** Explains why a process has exited before any peer trained. */
export function startFailure({ kind }: Program, shard: number, host: string, end: PeerEnd): Error {
  if (kind === 'script' && end.code === 0 && !end.hasListened) return neverJoined(`the copy on ${host}`);
  const cause = end.lastLine.replace(/^murmur: /, '');
  return new Error(`[${shard}] ${exitText(end)} before training started${cause && `: ${cause}`}`);
}

/** Adds what only the host knows: as flags for the trainer, and as variables for a script. */
function invocationOf(init: JournaledPeerInit, events: EventPipe | null): Invocation {
  const { program, localRank, localSize, keyFile } = init;
  const { command, variables, port, join, relays } = init.start;
  const addresses = Object.entries({
    listen: onAllInterfaces(port),
    join,
    ...(relays.length > 0 && { relay: relays }),
  });
  if (program.kind === 'trainer') {
    const flags = addresses.flatMap(([name, all]) => all.flatMap((address) => [`--${name}`, address]));
    const data = program.data === null ? [] : ['--data', pathFromHome(homedir(), program.data)];
    return {
      command: [...command, '--key', keyFile, ...data, ...flags],
      // torchrun sets the same variables.
      variables: { ...variables, LOCAL_RANK: `${localRank}`, LOCAL_WORLD_SIZE: `${localSize}` },
    };
  }
  return {
    command,
    variables: {
      MURMUR_LOCAL_RANK: `${localRank}`,
      MURMUR_EVENTS: events!.path,
      MURMUR_KEY: readFileSync(keyFile, 'utf8').trim(),
      ...variables,
      ...Object.fromEntries(addresses.map(([name, all]) => [`MURMUR_${name.toUpperCase()}`, all.join()])),
    },
  };
}

function record(activity: Activity, event: PeerEvent, isStopping: boolean): void {
  // A script may take part in one run after another.
  if (event.type === 'listening') Object.assign(activity, { phase: 'starting', ending: null, hasListened: true });
  if (event.type === 'finishing') activity.ending = event.reason === 'asked' || isStopping ? 'interrupted' : 'done';
  activity.phase = phaseAfter(activity, event);
}

function phaseAfter({ phase, ending }: Activity, event: PeerEvent): Activity['phase'] {
  const hasFinished = event.type === 'finished' && event.report.model !== 'own' && ending !== 'interrupted';
  if (phase === 'finished' || hasFinished) return 'finished';
  if (event.type === 'waiting') return event.members === 1 ? 'alone' : 'starting';
  return event.type === 'started' ? 'training' : phase;
}
