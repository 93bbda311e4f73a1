import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { MurmurError } from '../../src/support/errors.ts';
import { type Frame, FrameReader, framedScript } from './frames.ts';
import { splitPort } from './hosts-file.ts';
import { quoted } from './shell-words.ts';

/** How long a host may be silent before it counts as lost. */
export const DEFAULT_TIMEOUT_SECONDS = 30;
/** How much of a host's standard error is kept for error messages. */
const KEPT_STDERR_BYTES = 4096;
/** The most that a login shell may print before the script begins. */
const MAX_GREETING_BYTES = 2 ** 28;
/** How long ssh may stay open after the script exits. A background job of the login shell can keep it open forever. */
const CLOSE_GRACE_MS = 2_000;

export interface RemoteEnd {
  /** The script's exit status, or null if the connection ended first. */
  readonly status: number | null;
  /** The last line of the script's standard error, or the reason why the connection ended. */
  readonly message: string;
}

/** One script that runs over one ssh connection. */
export class RemoteProcess {
  readonly ended: Promise<RemoteEnd>;
  /** Whether the login shell has started the script. */
  hasBegun = false;
  /**
   * Seconds since the last sign of progress. Counted in timer ticks, so that suspending the launcher causes no timeout.
   */
  silentSeconds = 0;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #tag: string;
  readonly #onFrame: (frame: Frame) => void;
  readonly #ticker = setInterval(() => this.#tick(), 1_000);
  #resolve!: (end: RemoteEnd) => void;
  #grace: NodeJS.Timeout | undefined;
  #heldInput: Uint8Array | null = null;
  #greetingBytes = 0;
  #sshErrors = Buffer.alloc(0);
  #scriptError = '';
  #heartbeat = '';
  #status: number | null = null;

  constructor(child: ChildProcessWithoutNullStreams, tag: string, onFrame: (frame: Frame) => void) {
    this.#child = child;
    this.#tag = tag;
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
    if (kind !== 'alive' || payload !== this.#heartbeat) this.silentSeconds = 0;
    if (kind === 'alive') this.#heartbeat = payload;
    if (kind === 'begin') this.#begin();
    else if (kind === 'error') this.#scriptError = payload.trim().slice(0, KEPT_STDERR_BYTES) || this.#scriptError;
    else if (kind === 'exit') this.#exit(payload);
    else this.#onFrame(frame);
  }

  #begin(): void {
    this.hasBegun = true;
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
    this.silentSeconds++;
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

/** Runs scripts on one host over ssh. */
export class RemoteHost {
  readonly name: string;
  readonly timeoutSeconds: number;
  /** Whether the latest `run` timed out before the host answered at all. */
  isUnresponsive = false;
  readonly #ssh: string;

  /**
   * @param name a host as returned by `hostsOfPeers`
   * @param ssh the ssh command and its options, in shell syntax
   */
  constructor(name: string, ssh: string, timeoutSeconds = DEFAULT_TIMEOUT_SECONDS) {
    this.name = name;
    this.timeoutSeconds = timeoutSeconds;
    this.#ssh = ssh;
  }

  /** Starts an sh script on the host, under any login shell. See `framedScript` for the functions it can call. */
  start(script: string, onFrame: (frame: Frame) => void): RemoteProcess {
    const tag = randomBytes(12).toString('hex');
    const { destination, port } = splitPort(this.name);
    // Always pass two arguments before the destination, because wrappers given with --ssh may rely on that.
    const options = port === null ? ['-o', 'BatchMode=yes'] : ['-oBatchMode=yes', `-p${port}`];
    const args = [...options, destination, `exec /bin/sh -c ${quoted(framedScript(tag, script))}`];
    // A separate process group keeps Ctrl-C from killing ssh, so that the peers can shut down cleanly.
    const child = spawn('sh', ['-c', `exec ${this.#ssh} "$@"`, 'sh', ...args], { detached: true });
    return new RemoteProcess(child, tag, onFrame);
  }

  /** Runs a script to completion. Throws PEER_FAILED if it fails or stalls, and rethrows errors from `onFrame`. */
  async run(script: string, onFrame: (frame: Frame) => void = () => {}, input?: Uint8Array): Promise<void> {
    let rejection: unknown = null;
    const remote = this.start(script, (frame) => {
      try {
        onFrame(frame);
      } catch (error) {
        rejection ??= error;
        remote.abandon('');
      }
    });
    remote.endInput(input);
    this.isUnresponsive = false;
    const watchdog = setInterval(() => {
      if (remote.silentSeconds < this.timeoutSeconds) return;
      this.isUnresponsive = !remote.hasBegun;
      remote.abandon(`no answer for ${this.timeoutSeconds} s (--timeout)`);
    }, 1_000);
    const end = await remote.ended;
    clearInterval(watchdog);
    if (rejection !== null) throw rejection;
    if (end.status !== 0) throw this.failure(end);
  }

  failure({ status, message }: RemoteEnd): MurmurError {
    const { destination, port } = splitPort(this.name);
    const login = port === null ? destination : `-p ${port} ${destination}`;
    const hint = `check that \`ssh ${login} true\` works without prompting`;
    const problem = message === '' ? `exited with status ${status}` : message;
    return new MurmurError({ code: 'PEER_FAILED', peer: `on ${this.name}`, problem, hint });
  }
}
