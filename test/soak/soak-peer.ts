import { type ChildProcess, fork } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseEvent } from '../../runner/events/event-schema.ts';
import type { SoakLoopInit, SoakLoopResult } from './soak-loop.ts';

/** Node would grow the young generation to 128 MB over minutes, which looks like a leak. */
const SCRIPT_FLAGS = ['--expose-gc', '--max-semi-space-size=2'];

/** The resources of one process. */
export interface Usage {
  readonly residentBytes: number;
  readonly descriptors: number;
}

/** A training script with its sidecar, in a process group of their own. It reads `/proc`, and so needs Linux. */
export class SoakPeer {
  readonly #init: SoakLoopInit;
  readonly #key: string;
  #child: ChildProcess;
  #result: SoakLoopResult | null = null;

  constructor(init: SoakLoopInit, key: string) {
    this.#init = init;
    this.#key = key;
    this.#child = this.#start();
  }

  get isRunning(): boolean {
    return this.#child.exitCode === null && this.#child.signalCode === null;
  }

  /** The bytes that all processes of this peer have written to their sockets. */
  get bytesSent(): number {
    const file = join(this.#init.state, 'events.jsonl');
    let [total, current] = [0, 0];
    for (const event of existsSync(file) ? readFileSync(file, 'utf8').split('\n').map(parseEvent) : []) {
      if (event?.type === 'listening') [total, current] = [total + current, 0];
      if (event?.type === 'progress') current = event.progress.bytesSent;
    }
    return total + current;
  }

  /** Returns the resources of the script and of its sidecar. */
  usage(): Record<'script' | 'sidecar', Usage> {
    const { pid } = this.#child;
    const [sidecar] = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8').split(' ');
    return { script: usageOf(pid!), sidecar: usageOf(Number(sidecar)) };
  }

  signal(signal: NodeJS.Signals): void {
    if (this.isRunning) process.kill(-this.#child.pid!, signal);
  }

  async restart(): Promise<void> {
    this.signal('SIGKILL');
    await once(this.#child, 'exit');
    this.#child = this.#start();
  }

  /** Ends the run. Returns null if the script fails. */
  async finish(): Promise<SoakLoopResult | null> {
    if (this.#child.connected) this.#child.send('stop');
    if (this.isRunning) await once(this.#child, 'close');
    return this.#result;
  }

  #start(): ChildProcess {
    const script = fileURLToPath(new URL('soak-loop.js', import.meta.url));
    const env = { ...process.env, MURMUR_KEY: this.#key, MURMUR_LOG_LEVEL: 'warning' };
    const child = fork(script, [JSON.stringify(this.#init)], { env, detached: true, execArgv: SCRIPT_FLAGS });
    return child.on('message', (result) => (this.#result = result as SoakLoopResult));
  }
}

function usageOf(pid: number): Usage {
  const [, kilobytes] = /^VmRSS:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))!;
  return { residentBytes: 1024 * Number(kilobytes), descriptors: readdirSync(`/proc/${pid}/fd`).length };
}
