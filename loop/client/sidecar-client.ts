import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { MurmurError, peerFailed } from '../../src/support/errors.ts';
import type { LogLevel } from '../process/loop-log.ts';
import type { FailureResponse, Request, Responses } from '../process/messages.ts';

/** Otherwise each WebAssembly memory reserves 10 GB of addresses, which fails under `ulimit -v`. */
const NODE_FLAGS = process.platform === 'linux' ? ['--disable-wasm-trap-handler'] : [];
/** Number of lines of the sidecar's standard error that an exception quotes. */
const QUOTED_LINES = 10;

/** A connection to a sidecar, which may be a child process or simulated. */
export type SidecarLink = Pick<SidecarClient, 'request' | 'close'> &
  Partial<Pick<SidecarClient, 'interrupt' | 'saveFailure'>>;

interface Pending {
  readonly resolve: (response: never) => void;
  readonly reject: (error: Error) => void;
}

/** Starts a sidecar process and sends it requests. It keeps the event loop alive only while a request is pending. */
export class SidecarClient {
  /** How many runs this process has finished. */
  static finishedRuns = 0;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pending: Pending[] = [];
  readonly #lastLines: string[] = [];
  readonly #exited: Promise<void>;
  #failure: MurmurError | null = null;

  /** @param log Called with each line of the sidecar's standard error. */
  constructor(log: Readonly<Record<LogLevel, (line: string) => void>>) {
    const script = fileURLToPath(new URL('../process/sidecar-process.js', import.meta.url));
    // The loop's options, such as an inspector port or a loader, are not meant for the sidecar.
    const child = spawn(process.execPath, [...NODE_FLAGS, script], { env: { ...process.env, NODE_OPTIONS: '' } });
    this.#child = child;
    // The `close` event reports why a write failed.
    child.stdin.on('error', () => {});
    createInterface({ input: child.stdout }).on('line', (line) => this.#onResponse(JSON.parse(line)));
    createInterface({ input: child.stderr }).on('line', (line) => {
      const [, level, text = line] = /^(info|warning): (.*)/.exec(line) ?? [];
      if (level === 'info') return log.info(text);
      if (this.#lastLines.push(text) > QUOTED_LINES) this.#lastLines.shift();
      log.warning(text);
    });
    this.#exited = new Promise((resolve) => {
      child.on('error', (error) => this.#onExit(`could not start (${error.message})`));
      child.on('close', (status, signal) => {
        this.#onExit(signal === null ? `exited with status ${status}` : `was killed by ${signal}`);
        resolve();
      });
    });
  }

  /** Sends a request. Requests are answered in order. Throws the sidecar's error, or PEER_FAILED if it has died. */
  request<Op extends Request['op']>(request: Request & { op: Op }): Promise<Responses[Op]> {
    if (this.#failure !== null) return Promise.reject(this.#failure);
    this.#keepAlive(true);
    this.#child.stdin.write(`${JSON.stringify(request)}\n`);
    return new Promise((resolve, reject) => this.#pending.push({ resolve, reject }));
  }

  /** Ends the waits of the current evaluation. */
  interrupt(): void {
    // On Windows, the signal would kill the process.
    if (process.platform !== 'win32') this.#child.kill('SIGTERM');
  }

  /** After `close`, SAVE_FAILED if the last checkpoint could not be written. */
  get saveFailure(): MurmurError | null {
    return this.#failure?.code === 'SAVE_FAILED' ? this.#failure : null;
  }

  /** Makes the sidecar leave the swarm for this reason, and waits until it has exited. */
  async close(reason: string): Promise<void> {
    this.#keepAlive(true);
    this.#child.stdin.end(`${JSON.stringify({ op: 'leave', reason })}\n`);
    await this.#exited;
  }

  #onResponse(response: object | FailureResponse): void {
    if ('error' in response) {
      this.#fail(new MurmurError(response.error.failure, response.error.message));
      return;
    }
    if ('hasShared' in response && response.hasShared) SidecarClient.finishedRuns++;
    this.#pending.shift()?.resolve(response as never);
    if (this.#pending.length === 0 && this.#child.stdin.writable) this.#keepAlive(false);
  }

  #onExit(problem: string): void {
    const output = this.#lastLines.length === 0 ? '' : `, after printing: ${this.#lastLines.join(' | ')}`;
    const hint = 'check whether the machine ran out of memory';
    this.#fail(peerFailed('process', problem + output, hint));
  }

  #fail(error: MurmurError): void {
    this.#failure ??= error;
    for (const { reject } of this.#pending.splice(0)) reject(this.#failure);
  }

  #keepAlive(isAlive: boolean): void {
    const child = this.#child;
    // The streams of a child process are sockets, although their types do not say so.
    const handles = [child, child.stdin, child.stdout, child.stderr] as unknown as NodeJS.RefCounted[];
    for (const handle of handles) isAlive ? handle.ref() : handle.unref();
  }
}
