import { type ChildProcess, spawn } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import type { PeerEvent } from '../../peer/events/events.ts';

export const builtModule = fileURLToPath(new URL('../../dist/bin/murmur.js', import.meta.url));
/** Interval for polling the state of another process. */
const POLL_MS = 50;
const LAST_LINES = 8;
const LINE_LENGTH = 400;

export interface Ended {
  readonly status: number | null;
  readonly signal: NodeJS.Signals | null;
  readonly stdout: string;
  readonly stderr: string;
}

/** Runs the built command as the leader of a new process group, which includes all its children. */
export class BuiltMurmur {
  readonly #child: ChildProcess;
  readonly #events: PeerEvent[] = [];
  /** Number of characters of standard output already parsed into events. */
  #parsed = 0;
  stdout = '';
  stderr = '';
  /** Resolves when the process has exited and all its output has been read. */
  readonly ended: Promise<Ended>;

  /** @param prefix The command that runs Node, such as the one that enters a virtual host. */
  constructor(args: readonly string[], folder: string, prefix: readonly string[] = [], env: NodeJS.ProcessEnv = {}) {
    if (!existsSync(builtModule)) throw new Error('end-to-end tests run what is in dist: npm run build comes first');
    const [command, ...rest] = [...prefix, process.execPath, builtModule, ...args];
    this.#child = spawn(command!, rest, {
      cwd: folder,
      detached: true,
      stdio: ['ignore', 'pipe', 'pipe'],
      // Request colors, to check that none are written to a pipe.
      env: { ...process.env, CI: 'true', ...env },
    });
    this.#child.stdout!.on('data', (chunk) => (this.stdout += chunk));
    this.#child.stderr!.on('data', (chunk) => (this.stderr = withoutProgress(this.stderr + chunk)));
    this.ended = new Promise((resolve, reject) => {
      this.#child.on('error', reject);
      this.#child.on('close', (status, signal) =>
        resolve({ status, signal, stdout: this.stdout, stderr: this.stderr }),
      );
    });
  }

  /** Returns the events that a peer started with `--json` has printed so far. */
  events(): readonly PeerEvent[] {
    const end = this.stdout.lastIndexOf('\n') + 1;
    for (const line of wholeLines(this.stdout.slice(this.#parsed, end))) this.#events.push(JSON.parse(line));
    this.#parsed = end;
    return this.#events;
  }

  event<T extends PeerEvent['type']>(type: T): Extract<PeerEvent, { type: T }> | undefined {
    return this.events().find((event) => event.type === type) as Extract<PeerEvent, { type: T }> | undefined;
  }

  /** Waits for the first event of the given type. */
  async told<T extends PeerEvent['type']>(type: T): Promise<Extract<PeerEvent, { type: T }>> {
    await until(() => this.event(type) !== undefined || this.#child.exitCode !== null);
    const event = this.event(type);
    if (event === undefined) throw new Error(`ended without ${type}: ${this.stderr}`);
    return event;
  }

  kill(signal: NodeJS.Signals): void {
    this.#child.kill(signal);
  }

  /** Sends SIGINT to the process group, as a terminal does on Ctrl-C. */
  interruptGroup(): void {
    process.kill(-this.#child.pid!, 'SIGINT');
  }

  /** Whether the process or any of its descendants is still running. */
  groupRuns(): boolean {
    return groupRuns(this.#child.pid!);
  }

  /** Returns the last lines of output, for diagnosing a failed test. */
  lastLines(): string {
    const lines = [this.stdout, this.stderr].flatMap((text) => wholeLines(text).slice(-LAST_LINES));
    return lines.map((line) => line.slice(0, LINE_LENGTH)).join('\n');
  }

  /** Kills every process that a failed test may have left running. */
  async destroy(): Promise<void> {
    if (this.groupRuns()) process.kill(-this.#child.pid!, 'SIGKILL');
    await this.ended;
  }
}

/** Removes the lines that long work prints, because a slow machine prints them for any work. */
export function withoutProgress(stderr: string): string {
  return stderr.replace(/^murmur: .+ \[[\d.]+ (s|min)\b.*\]\n/gm, '');
}

/** Polls until the condition holds. Only the test's timeout limits the wait. */
export async function until(condition: () => boolean | Promise<boolean>): Promise<void> {
  while (!(await condition())) await new Promise((resolve) => setTimeout(resolve, POLL_MS));
}

/** Returns the complete lines, without a last line that is still being written. */
export function wholeLines(text: string): string[] {
  return text.split('\n').slice(0, -1);
}

function groupRuns(group: number): boolean {
  try {
    process.kill(-group, 0);
  } catch {
    return false;
  }
  // If nothing reaps orphans, as in some containers, dead processes stay in the process table.
  return !existsSync('/proc/self/stat') || readdirSync('/proc').some((pid) => livesIn(group, pid));
}

/** proc(5): `pid (name) state parent group ...`, where the name may hold anything. */
function livesIn(group: number, pid: string): boolean {
  if (!/^\d+$/.test(pid)) return false;
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'utf8');
    const [state, , itsGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    return Number(itsGroup) === group && state !== 'Z';
  } catch {
    return false;
  }
}
