import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { setTimeout as delay } from 'node:timers/promises';
import { Notifier } from '../../src/support/notifier.ts';
import type { Frame } from '../launch/frames.ts';
import type { RemoteEnd, RemoteProcess } from '../launch/remote-process.ts';
import { Shell } from '../launch/shell.ts';
import { quoted } from '../launch/shell-words.ts';
import { splitPort } from './hosts-file.ts';
import { connectionArguments, shellArguments, sshAddressesOf } from './ssh-command.ts';

/** By default, a jump host's sshd drops connections while ten are logging in. */
const MAX_LOGINS = 8;
/** A login that takes longer waits for a silent host, and must not hold up the others. */
const LOGIN_MS = 5_000;
const FIRST_RETRY_MS = 1_000;
/** What ssh prints if a server is busy. */
const DROPPED = /Connection (closed|reset)|kex_exchange_identification|Session open refused/;

/** The connections of this process that are logging in. */
const logins = { count: 0, changes: new Notifier() };

/** Runs scripts on one host over ssh, under any login shell. */
export class RemoteHost extends Shell {
  readonly #ssh: string;
  #hasAnswered = false;

  /**
   * @param name a host as returned by `hostsOfPeers`
   * @param ssh the ssh command and its options, in shell syntax
   */
  constructor(name: string, ssh: string, timeoutSeconds?: number) {
    super(name, timeoutSeconds);
    this.#ssh = ssh;
  }

  sshAddresses(): Promise<string[]> {
    return sshAddressesOf(this.#ssh, this.name);
  }

  /** A connection that is dropped before the script begins is tried again. */
  override async connect(
    script: string,
    onFrame: (frame: Frame) => void,
    onStart: (remote: RemoteProcess) => void,
  ): Promise<RemoteEnd> {
    for (let pauseMs = FIRST_RETRY_MS; ; pauseMs *= 2) {
      let attempt!: RemoteProcess;
      const end = await super.connect(script, onFrame, (remote) => {
        attempt = remote;
        void Promise.race([remote.begun, remote.ended, delay(LOGIN_MS, null, { ref: false })]).then(() => {
          logins.count--;
          logins.changes.notify();
        });
        onStart(remote);
      });
      this.#hasAnswered ||= attempt.hasBegun;
      // A firewall that limits the rate of logins, such as `ufw limit`, refuses them for up to 30 seconds.
      const isTransient = DROPPED.test(end.message) || (this.#hasAnswered && /Connection refused/.test(end.message));
      if (attempt.hasBegun || !isTransient || pauseMs > 1000 * this.timeoutSeconds) return end;
      await delay(pauseMs);
    }
  }

  protected get connectionHint(): string {
    const { destination, port } = splitPort(this.name);
    return `check that \`ssh ${port === null ? '' : `-p ${port} `}${destination} true\` works without prompting`;
  }

  protected async spawn(script: string): Promise<ChildProcessWithoutNullStreams> {
    const args = [...(await connectionArguments(this.#ssh, this.name)), `exec /bin/sh -c ${quoted(script)}`];
    while (logins.count >= MAX_LOGINS) await logins.changes.wait();
    logins.count++;
    // A separate process group keeps Ctrl-C from killing ssh, so that the peers can shut down cleanly.
    return spawn('sh', shellArguments(this.#ssh, args), { detached: true });
  }
}
