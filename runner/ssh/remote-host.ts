import { spawn } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { MurmurError } from '../../src/support/errors.ts';
import { Notifier } from '../../src/support/notifier.ts';
import { type Frame, framedScript } from '../launch/frames.ts';
import { type RemoteEnd, RemoteProcess } from '../launch/remote-process.ts';
import { quoted } from '../launch/shell-words.ts';
import { splitPort } from './hosts-file.ts';
import { connectionArguments, shellArguments, sshAddressesOf } from './ssh-command.ts';

/** How long a host may be silent before it counts as lost. */
export const DEFAULT_TIMEOUT_SECONDS = 30;
/** By default, a jump host's sshd drops connections while ten are logging in. */
const MAX_LOGINS = 8;
/** A login that takes longer waits for a silent host, and must not hold up the others. */
const LOGIN_MS = 5_000;
const FIRST_RETRY_MS = 1_000;
/** What ssh prints if a server is busy. */
const DROPPED = /Connection (closed|reset)|kex_exchange_identification|Session open refused/;

/** The connections of this process that are logging in. */
const logins = { count: 0, changes: new Notifier() };

/** Runs scripts on one host over ssh. */
export class RemoteHost {
  readonly name: string;
  readonly timeoutSeconds: number;
  /** Whether the latest `run` has failed before the host answered at all. */
  isUnreachable = false;
  readonly #ssh: string;
  #hasAnswered = false;

  /**
   * @param name a host as returned by `hostsOfPeers`
   * @param ssh the ssh command and its options, in shell syntax
   */
  constructor(name: string, ssh: string, timeoutSeconds = DEFAULT_TIMEOUT_SECONDS) {
    this.name = name;
    this.timeoutSeconds = timeoutSeconds;
    this.#ssh = ssh;
  }

  sshAddresses(): Promise<string[]> {
    return sshAddressesOf(this.#ssh, this.name);
  }

  /**
   * Runs an sh script under any login shell. See `framedScript` for the functions that it can call. A connection that is
   * dropped before the script begins is tried again.
   *
   * @param onStart Called with each attempt.
   */
  async connect(
    script: string,
    onFrame: (frame: Frame) => void,
    onStart: (remote: RemoteProcess) => void,
  ): Promise<RemoteEnd> {
    for (let pauseMs = FIRST_RETRY_MS; ; pauseMs *= 2) {
      const remote = await this.#start(script, onFrame);
      onStart(remote);
      const end = await remote.ended;
      this.isUnreachable = !remote.hasBegun;
      this.#hasAnswered ||= remote.hasBegun;
      // A firewall that limits the rate of logins, such as `ufw limit`, refuses them for up to 30 seconds.
      const isTransient = DROPPED.test(end.message) || (this.#hasAnswered && /Connection refused/.test(end.message));
      if (remote.hasBegun || !isTransient || pauseMs > 1000 * this.timeoutSeconds) return end;
      await delay(pauseMs);
    }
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
    const { destination, port } = splitPort(this.name);
    const login = port === null ? destination : `-p ${port} ${destination}`;
    const hint =
      status === null
        ? `check that \`ssh ${login} true\` works without prompting`
        : 'fix that on the host, and try again';
    const problem = message === '' ? `exited with status ${status}` : message;
    return new MurmurError({ code: 'PEER_FAILED', peer: `on ${this.name}`, problem, hint });
  }

  async #start(script: string, onFrame: (frame: Frame) => void): Promise<RemoteProcess> {
    const tag = randomBytes(12).toString('hex');
    const command = `exec /bin/sh -c ${quoted(framedScript(tag, script))}`;
    const args = [...(await connectionArguments(this.#ssh, this.name)), command];
    while (logins.count >= MAX_LOGINS) await logins.changes.wait();
    logins.count++;
    // A separate process group keeps Ctrl-C from killing ssh, so that the peers can shut down cleanly.
    const child = spawn('sh', shellArguments(this.#ssh, args), { detached: true });
    const remote = new RemoteProcess(child, { tag, timeoutSeconds: this.timeoutSeconds }, onFrame);
    void Promise.race([remote.begun, remote.ended, delay(LOGIN_MS, null, { ref: false })]).then(() => {
      logins.count--;
      logins.changes.notify();
    });
    return remote;
  }
}
