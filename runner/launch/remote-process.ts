import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { type Frame, FrameReader } from './frames.ts';

/** How much of a host's standard error is kept for error messages. */
const KEPT_STDERR_BYTES = 4096;
/** The most that a login shell may print before the script begins. */
const MAX_GREETING_BYTES = 2 ** 28;
/** How long a connection may stay open after the script exits. A background job of the login shell can keep it open forever. */
const CLOSE_GRACE_MS = 2_000;

export interface RemoteEnd {
  /** The script's exit status, or null if the connection ended first. */
  readonly status: number | null;
  /** The last line of the script's standard error, or the reason why the connection ended. */
  readonly message: string;
}

/** One script that runs over one connection. */
export class RemoteProcess {
  readonly ended: Promise<RemoteEnd>;
  /** Whether the login shell has started the script. */
  hasBegun = false;
  readonly begun: Promise<void>;
  /**
   * Seconds since the last sign of progress. Counted in timer ticks, so that suspending the launcher causes no timeout.
   */
  #silentSeconds = 0;
  readonly #timeoutSeconds: number;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #tag: string;
  readonly #onFrame: (frame: Frame) => void;
  readonly #ticker = setInterval(() => this.#tick(), 1_000);
  #resolve!: (end: RemoteEnd) => void;
  #resolveBegun!: () => void;
  #grace: NodeJS.Timeout | undefined;
  #heldInput: Uint8Array | null = null;
  #greetingBytes = 0;
  #sshErrors = Buffer.alloc(0);
  #scriptError = '';
  #heartbeat = '';
  #status: number | null = null;

  constructor(
    child: ChildProcessWithoutNullStreams,
    { tag, timeoutSeconds }: { tag: string; timeoutSeconds: number },
    onFrame: (frame: Frame) => void,
  ) {
    this.#child = child;
    this.#tag = tag;
    this.#timeoutSeconds = timeoutSeconds;
    this.begun = new Promise((resolve) => (this.#resolveBegun = resolve));
    this.#onFrame = onFrame;
    this.ended = new Promise((resolve) => (this.#resolve = resolve));
    const reader = new FrameReader(tag);
    child.stdout.on('data', (chunk: Buffer) => {
      for (const frame of reader.push(chunk)) this.#receive(frame);
      if (!this.hasBegun) this.#greetingBytes += chunk.length;
      if (this.#greetingBytes > MAX_GREETING_BYTES) this.abandon(`wrote more than ${MAX_GREETING_BYTES / 2 ** 20} MiB`);
    });
    child.stderr.on('data', (chunk: Buffer) => {
      this.#sshErrors = Buffer.concat([this.#sshErrors, chunk]).subarray(-KEPT_STDERR_BYTES);
    });
    // Ignore EPIPE: ssh may exit before it has read all of its input.
    child.stdin.on('error', () => {});
    child.once('error', ({ message }) => this.abandon(message));
    child.once('exit', () => this.#closeSoon());
    child.once('close', () => this.#close());
  }

  /** Ends the script's standard input. Any `input` is held back until the script has begun. */
  endInput(input?: Uint8Array): void {
    if (input === undefined || this.hasBegun) this.#child.stdin.end(input);
    else this.#heldInput = input;
  }

  /** Sends a line to the script's standard input, if it has begun. */
  send(line: string): void {
    if (this.hasBegun && this.#child.stdin.writable) this.#child.stdin.write(`${line}\n`);
  }

  /** Drops the connection. `reason` is reported unless the script has already ended. */
  abandon(reason: string): void {
    clearInterval(this.#ticker);
    clearTimeout(this.#grace);
    this.#child.removeAllListeners('exit').kill();
    this.#child.unref();
    for (const stream of [this.#child.stdin, this.#child.stdout, this.#child.stderr]) stream.destroy();
    this.#resolve({ status: this.#status, message: this.#status === null ? reason : this.#scriptError });
  }

  #receive(frame: Frame): void {
    const { kind, payload } = frame;
    // A heartbeat carries a counter, and shows progress only if that has changed.
    if (kind !== 'alive' || payload !== this.#heartbeat) this.#silentSeconds = 0;
    if (kind === 'alive') this.#heartbeat = payload;
    if (kind === 'begin') this.#begin();
    else if (kind === 'error') this.#scriptError = payload.trim().slice(0, KEPT_STDERR_BYTES) || this.#scriptError;
    else if (kind === 'exit') this.#exit(payload);
    else this.#onFrame(frame);
  }

  #begin(): void {
    this.hasBegun = true;
    this.#resolveBegun();
    this.#sshErrors = Buffer.alloc(0);
    if (!this.#child.stdin.writable) return;
    this.#child.stdin.write(`\n${this.#tag}\n`);
    if (this.#heldInput !== null) this.#child.stdin.end(this.#heldInput);
  }

  #exit(status: string): void {
    if (/^\d+$/.test(status)) this.#status = Number(status);
    this.#child.stdin.end();
    this.#closeSoon();
  }

  #tick(): void {
    if (++this.#silentSeconds >= this.#timeoutSeconds)
      this.abandon(`no answer for ${this.#timeoutSeconds} s (--timeout)`);
    // Send an empty line in case a shell startup file is blocked reading its input.
    if (!this.hasBegun && this.#child.stdin.writable) this.#child.stdin.write('\n');
  }

  #closeSoon(): void {
    this.#grace ??= setTimeout(() => this.#close(), CLOSE_GRACE_MS);
  }

  #close(): void {
    const lastLine = this.#sshErrors.toString().trim().split('\n').at(-1)!.trim();
    const fallback = this.hasBegun ? 'the connection was lost' : 'the login shell did not run the command';
    this.abandon(lastLine || fallback);
  }
}
