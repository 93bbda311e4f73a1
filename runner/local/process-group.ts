import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { configError } from '../../src/support/errors.ts';
import { tryOrNull } from '../../src/support/try-or-null.ts';
import type { ProcessEnd } from '../events/run-metrics.ts';
import type { SupervisedProcess } from './supervisor.ts';

const DEFAULT_LINGER_MS = 3_000;
const POLL_INTERVAL_MS = 50;
/** Windows has no process groups. */
const HAS_GROUPS = process.platform !== 'win32';
/** Its input ends when this process dies. It then stops the group whose ID is its argument. */
const GUARD =
  'read -r _; kill -TERM "-$0" || exit; n=0; while [ $n -lt 25 ]; do sleep 1; kill -0 "-$0" || exit; n=$((n + 1)); done; kill -KILL "-$0"';

export interface ProcessGroupInit {
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** How long its children, such as a sidecar, may outlive the process before they are killed. */
  readonly lingerMs?: number;
}

/** A process that leads a group, so that its children are stopped with it. They end if this process does, even by SIGKILL. */
export class ProcessGroup implements SupervisedProcess {
  static readonly #live = new Set<ProcessGroup>();
  readonly pid: number;
  readonly stdout: Readable;
  readonly stderr: Readable;
  /** Null while the leader runs. */
  exit: ProcessEnd | null = null;
  /** The process that stops the group if this one dies. It exits once the group is gone. */
  guardPid: number | undefined;
  /** Resolves when the whole group is gone and its output has been read. */
  readonly exited: Promise<ProcessEnd>;
  readonly #child: ChildProcess;

  private constructor(child: ChildProcess, lingerMs: number) {
    this.#child = child;
    this.pid = child.pid!;
    this.stdout = child.stdout!;
    this.stderr = child.stderr!;
    this.exited = this.#awaitEnd(lingerMs);
  }

  /** Throws CONFIG_INVALID if the program cannot be started. */
  static async start({ command, env, cwd, lingerMs = DEFAULT_LINGER_MS }: ProcessGroupInit): Promise<ProcessGroup> {
    const [program = '', ...args] = command;
    try {
      const child = spawn(program, args, { env, cwd, detached: HAS_GROUPS, stdio: ['ignore', 'pipe', 'pipe'] });
      await once(child, 'spawn');
      return new ProcessGroup(child, lingerMs);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const problem = `cannot start ${JSON.stringify(program)} (${code === 'ENOENT' ? 'command not found' : code})`;
      throw configError(
        'command',
        problem,
        'give a program and its arguments, as in murmur exec --peers 4 -- python train.py',
      );
    }
  }

  /** A second Ctrl-C exits immediately. */
  static #killAll(): void {
    for (const group of ProcessGroup.#live) group.signal('SIGKILL');
  }

  /** Signals the process and its children, and returns whether any of them exists. Signal 0 only checks. */
  signal(signal: NodeJS.Signals | 0): boolean {
    // Once the group is gone, the system may reuse its ID.
    if (!ProcessGroup.#live.has(this)) return false;
    return tryOrNull(() => (HAS_GROUPS ? process.kill(-this.pid, signal) : this.#child.kill(signal))) ?? false;
  }

  async #awaitEnd(lingerMs: number): Promise<ProcessEnd> {
    const live = ProcessGroup.#live;
    if (live.add(this).size === 1) process.on('exit', ProcessGroup.#killAll);
    const guard = HAS_GROUPS
      ? spawn('/bin/sh', ['-c', GUARD, `${this.pid}`], { detached: true, stdio: ['pipe', 'ignore', 'ignore'] })
      : null;
    this.guardPid = guard?.pid;
    // A container may have no shell.
    guard?.on('error', () => {});
    const closed = once(this.#child, 'close');
    const [code, signal] = await once(this.#child, 'exit');
    this.exit = { code, signal };
    for (let waitedMs = 0; waitedMs < lingerMs && this.signal(0); waitedMs += POLL_INTERVAL_MS)
      await delay(POLL_INTERVAL_MS);
    this.signal('SIGKILL');
    guard?.kill('SIGKILL');
    live.delete(this);
    if (live.size === 0) process.off('exit', ProcessGroup.#killAll);
    // A child that left the group may still hold the pipes open.
    const timer = setTimeout(() => {
      this.stdout.destroy();
      this.stderr.destroy();
    }, DEFAULT_LINGER_MS);
    await closed;
    clearTimeout(timer);
    return this.exit;
  }
}
