import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { createWriteStream } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { MurmurError } from '../../src/support/errors.ts';
import type { ProcessEnd } from '../sinks/run-metrics.ts';
import { prefixLines, type TextOutput } from './prefix-lines.ts';

/** How long a copy's children, such as its peer process, may outlive it before they are killed. */
const LINGER_MS = 3_000;
const POLL_INTERVAL_MS = 50;
/** Windows has no process groups. */
const HAS_GROUPS = process.platform !== 'win32';

export interface CopyInit {
  readonly index: number;
  readonly command: readonly string[];
  readonly env: NodeJS.ProcessEnv;
  /** The file in which the copy's output is saved. */
  readonly outputFile: string;
  readonly output: { readonly stdout: TextOutput; readonly stderr: TextOutput };
  readonly notify: (line: string) => void;
}

/** One copy of a user's command. It leads a process group, so that its children can be stopped with it. */
export class Copy {
  readonly index: number;
  readonly outputFile: string;
  /** Null while the process runs. */
  exit: ProcessEnd | null = null;
  /** Resolves when the process and its children are gone and their output has been read. */
  readonly ended: Promise<void>;
  readonly #child: ChildProcess;
  /** Once the group is gone, the system may reuse its ID. */
  #isGone = false;

  private constructor(child: ChildProcess, { index, outputFile, output, notify }: CopyInit) {
    this.index = index;
    this.outputFile = outputFile;
    this.#child = child;
    const saved = createWriteStream(outputFile, { flags: 'a' });
    saved.on('error', ({ code }: NodeJS.ErrnoException) => notify(`warning: cannot write ${outputFile} (${code})`));
    for (const name of ['stdout', 'stderr'] as const) {
      prefixLines(child[name]!, `[${index}] `, output[name]);
      child[name]!.on('data', (text) => saved.write(text));
    }
    this.ended = this.#awaitEnd().then(() => new Promise((flushed) => saved.end(() => flushed())));
  }

  /** Throws CONFIG_INVALID if the program cannot be started. */
  static async start(init: CopyInit): Promise<Copy> {
    const [program = '', ...args] = init.command;
    try {
      const child = spawn(program, args, { env: init.env, detached: HAS_GROUPS, stdio: ['ignore', 'pipe', 'pipe'] });
      await once(child, 'spawn');
      return new Copy(child, init);
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException;
      const problem = `cannot start ${JSON.stringify(program)} (${code === 'ENOENT' ? 'command not found' : code})`;
      const hint = 'give a program and its arguments, as in murmur exec --peers 4 -- python train.py';
      throw new MurmurError({ code: 'CONFIG_INVALID', field: 'command', problem, hint });
    }
  }

  get pid(): number {
    return this.#child.pid!;
  }

  /** Signals the process and its children, and returns whether any of them exists. Signal 0 only checks. */
  signal(signal: NodeJS.Signals | 0): boolean {
    if (this.#isGone) return false;
    try {
      return HAS_GROUPS ? process.kill(-this.pid, signal) : this.#child.kill(signal);
    } catch {
      return false;
    }
  }

  async #awaitEnd(): Promise<void> {
    const closed = once(this.#child, 'close');
    const [code, signal] = await once(this.#child, 'exit');
    this.exit = { code, signal };
    for (let waitedMs = 0; waitedMs < LINGER_MS && this.signal(0); waitedMs += POLL_INTERVAL_MS) {
      await delay(POLL_INTERVAL_MS);
    }
    this.signal('SIGKILL');
    this.#isGone = true;
    // A child that left the group may still hold the pipes open.
    const timer = setTimeout(() => {
      this.#child.stdout!.destroy();
      this.#child.stderr!.destroy();
    }, LINGER_MS);
    await closed;
    clearTimeout(timer);
  }
}
