import type { ChildProcessWithoutNullStreams } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { type MurmurError, peerFailed } from '../../src/support/errors.ts';
import { type Frame, framedScript } from './frames.ts';
import { type RemoteEnd, RemoteProcess } from './remote-process.ts';

/** How long a script may be silent before its host counts as lost. */
export const DEFAULT_TIMEOUT_SECONDS = 30;

/** Runs sh scripts somewhere: on a host over ssh, in a pod, or on this machine. */
export abstract class Shell {
  readonly name: string;
  readonly timeoutSeconds: number;
  /** Whether the latest script has failed before the host answered at all. */
  isUnreachable = false;

  constructor(name: string, timeoutSeconds = DEFAULT_TIMEOUT_SECONDS) {
    this.name = name;
    this.timeoutSeconds = timeoutSeconds;
  }

  /** Starts a process that runs the script with `sh -c`, and passes its standard streams on. */
  protected abstract spawn(script: string): ChildProcessWithoutNullStreams | Promise<ChildProcessWithoutNullStreams>;

  /** What to check if no script starts. */
  protected abstract readonly connectionHint: string;

  /**
   * Runs an sh script. See `framedScript` for the functions that it can call.
   *
   * @param onStart Called with each attempt.
   */
  async connect(
    script: string,
    onFrame: (frame: Frame) => void,
    onStart: (remote: RemoteProcess) => void,
  ): Promise<RemoteEnd> {
    const tag = randomBytes(12).toString('hex');
    const child = await this.spawn(framedScript(tag, script));
    const remote = new RemoteProcess(child, { tag, timeoutSeconds: this.timeoutSeconds }, onFrame);
    onStart(remote);
    const end = await remote.ended;
    this.isUnreachable = !remote.hasBegun;
    return end;
  }

  /** Runs a script to completion. Throws PEER_FAILED if it fails or stalls, and rethrows errors from `onFrame`. */
  async run(script: string, onFrame: (frame: Frame) => void = () => {}, input?: Uint8Array): Promise<void> {
    let rejection: unknown = null;
    let current: RemoteProcess | undefined;
    const receive = (frame: Frame) => {
      try {
        onFrame(frame);
      } catch (error) {
        rejection ??= error;
        current?.abandon('');
      }
    };
    const end = await this.connect(script, receive, (remote) => {
      current = remote;
      remote.endInput(input);
    });
    if (rejection !== null) throw rejection;
    if (end.status !== 0) throw this.failure(end);
  }

  failure({ status, message }: RemoteEnd): MurmurError {
    const hint = status === null ? this.connectionHint : 'fix that on the host, and try again';
    const problem = message === '' ? `exited with status ${status}` : message;
    return peerFailed(`on ${this.name}`, problem, hint);
  }
}
